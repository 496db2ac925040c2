// Command bench compares calls through the library with calls to a fixed address.
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"time"

	"rollcall.example/rollcall"
)

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: bench SERVICE URL CALLS ROUNDS")
	}
	serviceURL, fixedURL, calls, rounds := "http://"+os.Args[1]+"/", os.Args[2], count(os.Args[3]), count(os.Args[4])
	client, err := rollcall.New(rollcall.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	library, fixed := &http.Client{Transport: client.Transport(nil)}, &http.Client{Transport: &http.Transport{}}
	for round := range rounds + 1 {
		libraryMs, fixedMs := measure(library, serviceURL, calls), measure(fixed, fixedURL, calls)
		// The first round is the warm-up.
		if round > 0 {
			fmt.Printf("{\"libraryMs\":%.3f,\"fixedMs\":%.3f}\n", libraryMs, fixedMs)
		}
	}
}

func count(text string) int {
	number, err := strconv.Atoi(text)
	if err != nil || number < 1 {
		log.Fatalf("%q is not a positive number", text)
	}
	return number
}

func measure(client *http.Client, url string, calls int) (ms float64) {
	start := time.Now()
	for range calls {
		response, err := client.Get(url)
		if err != nil {
			log.Fatal(err)
		}
		_, err = io.Copy(io.Discard, response.Body)
		response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			log.Fatalf("GET %s: status %d, error %v", url, response.StatusCode, err)
		}
	}
	return time.Since(start).Seconds() * 1000
}
