package membertest

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"rollcall.example/rollcall/internal/pb"
)

// ReasonVectors is test/golden/call-reasons.json.
type ReasonVectors struct {
	HTTP, GRPC, Situations []struct {
		Status                    int
		Situation, Reason, Counts string
	}
}

// ReadReasonVectors needs the path of the repository.
func ReadReasonVectors(t *testing.T, root string) (vectors ReasonVectors) {
	text, err := os.ReadFile(root + "/test/golden/call-reasons.json")
	Check(t, err)
	Check(t, json.Unmarshal(text, &vectors))
	return vectors
}

// Reasons lists the name of each field as often as it counts, in alphabetical order.
func Reasons(reasons *pb.CallReasons) string {
	var names []string
	reasons.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, count protoreflect.Value) bool {
		names = append(names, slices.Repeat([]string{string(field.Name())}, int(count.Uint()))...)
		return true
	})
	slices.Sort(names)
	return strings.Join(names, " ")
}

// ExpectReason checks that a report has one call, which counts as its reason requires.
func ExpectReason(t *testing.T, report *pb.ReportCallsRequest, reason string) {
	t.Helper()
	d, count := report.Digests[0], map[bool]uint32{true: 1}
	r := d.GetReasons()
	Equal(t, Reasons(r), reason)
	Equal(t, r == nil, reason == "")
	Equal(t, d.Calls, 1)
	Equal(t, d.Errors, count[r.GetNoInstance()+r.GetNoConnection()+r.GetTls()+r.GetTimeout()+r.GetServerError() > 0])
	Equal(t, d.ClientErrors, count[r.GetDenied()+r.GetThrottled()+r.GetRejected() > 0])
	Equal(t, d.Latency == nil, d.Errors == 1)
	for _, instance := range report.Instances {
		Equal(t, Reasons(instance.Reasons), reason)
	}
}
