// Calls a service with Go's standard client, and prints what it gets.
package main

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

// slowBody takes longer than an instance may take for its answer.
type slowBody struct{ left int }

func (body *slowBody) Read(bytes []byte) (int, error) {
	if body.left == 0 {
		return 0, io.EOF
	}
	body.left--
	time.Sleep(time.Second)
	bytes[0] = 'x'
	return 1, nil
}

func call(name, method, path string, body io.Reader) {
	request, err := http.NewRequest(method, os.Args[1]+path, body)
	if err != nil {
		log.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		log.Fatal(err)
	}
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		log.Fatal(err)
	}
	if method == "GET" {
		fmt.Println(name, strings.ReplaceAll(string(text), "\n", "|"))
	} else {
		fmt.Println(name, answer.StatusCode, string(text))
	}
}

func main() {
	call("form", "POST", "/form", strings.NewReader("a=1"))
	call("slow", "POST", "/slow", &slowBody{left: 4})
	call("refused", "POST", "/refused", bytes.NewReader(make([]byte, 5_000_000)))
	call("unauthorized", "POST", "/unauthorized", nil)
	call("events", "GET", "/events", nil)
}
