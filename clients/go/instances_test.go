package rollcall

import (
	"fmt"
	"testing"

	. "rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
)

func TestWatchReportsEachDifferentList(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		var sizes []int
		gold := WithMetadata("tier", "gold")
		result := Async(func() (any, error) {
			return nil, c.WatchInstances(t.Context(), "web", func(list []Listed) { sizes = append(sizes, len(list)) }, gold)
		})
		call := n.Accept(pb.MethodFollow)
		open := Receive[pb.FollowRequest](call).GetOpen()
		condition := open.Query.Filter.Metadata[0]
		Equal(t, fmt.Sprintln(open.WithMetadata, condition.Key, condition.Values), "true tier [gold]\n")
		call.Send(Answer("one", 1))
		call.Send(Answer("one", 2, "a", "b"))
		call.Send(Answer("one", 3, "b", "a"))
		list, err := c.Instances(t.Context(), "web", gold)
		Check(t, err)
		Equal(t, list[0].HostPort(), "a:80")
		Is(t, errorOf(c.Instances(t.Context(), "unanswered")), ErrTimeout)
		c.Close()
		Is(t, errorOf(result()), ErrClosed)
		Equal(t, fmt.Sprint(sizes), "[0 2]")
	})
}
