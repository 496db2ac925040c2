package cache

import (
	"log/slog"
	"os"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"
)

func TestRedactDeletesAFileThatItCannotWrite(t *testing.T) {
	d := Open(t.TempDir(), nil, slog.New(slog.DiscardHandler))
	defer d.Close()
	d.Store("key", wrapperspb.String("saved"))
	var saved string
	message := &wrapperspb.StringValue{}
	d.Redact("key", message, func() bool {
		saved, message.Value = message.Value, "\xff" // Invalid UTF-8 fails the write.
		return true
	})
	if _, err := os.Stat(d.file("key")); saved != "saved" || !os.IsNotExist(err) {
		t.Fatalf("got %q and %v, want the stored value and no file", saved, err)
	}
}
