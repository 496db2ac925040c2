package routing

// This is the only file that reads a member's text. It serves members up to version 0.2.0.

import (
	"strings"

	"rollcall.example/rollcall/internal/pb"
)

// drainedIDs reads the field drained. Members that lack it name some instances as "ID: drained" or "ID: draining".
func drainedIDs(answer *pb.FollowResponse) (ids []string) {
	if answer.Drained != nil {
		return answer.Drained.Ids
	}
	for _, line := range answer.Excluded {
		if id, _, found := strings.Cut(line, ": drain"); found {
			ids = append(ids, id)
		}
	}
	return ids
}
