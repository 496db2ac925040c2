package membertest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// Vector is one case of the test vectors that all libraries share.
type Vector[Step any] struct {
	Name, Tag string
	Steps     []Step
}

// Vectors reads a file of test/golden.
func Vectors[Step any](t *testing.T, name string) (vectors []Vector[Step]) {
	t.Helper()
	_, source, _, _ := runtime.Caller(0)
	text, err := os.ReadFile(filepath.Join(filepath.Dir(source), "../../../../test/golden", name+".json"))
	Check(t, err)
	Check(t, json.Unmarshal(text, &vectors))
	Equal(t, len(vectors) > 0, true)
	return vectors
}
