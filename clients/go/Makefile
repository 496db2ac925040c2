ROOT := ../..
EXAMPLE := $(ROOT)/examples/go
VERSION := $(shell sed -n 's/^  "version": "\(.*\)",/\1/p' $(ROOT)/package.json)
PROTOS := $(patsubst %,rollcall/goclient/%.proto,instance registry traffic config locks)
PB := rollcall.example/rollcall/internal/pb
# Programs that use this module's dependencies. Each is one file, or one pattern in quotes.
PROGRAMS := '$(ROOT)/scripts/bench/cluster/load/*.go' $(ROOT)/test/release/upgrade/names/main.go \
  $(ROOT)/test/release/clients/go/operations.go $(wildcard $(ROOT)/test/release/examples/gateway-clients/*.go)
OUT ?= build

.PHONY: check lint-modules generate generate-check build/pb programs matrix package

check: build/tools/staticcheck
	gofmt -d *.go internal rollcallgrpc rollcallotel $(ROOT)/examples $(ROOT)/scripts $(ROOT)/test
	go vet ./...
	build/tools/staticcheck ./...
	cd $(EXAMPLE) && go vet . && "$(CURDIR)/build/tools/staticcheck" .
	for files in $(PROGRAMS); do go vet $$files && build/tools/staticcheck $$files || exit; done
	go test -race -vet=off -timeout 5m ./...

# Apart from `check`, since their dependencies take minutes to compile.
lint-modules: build/tools/staticcheck
	for module in examples/mesh/go test/release/sync/go test/release/mesh/tracing/go/collector test/release/mesh/tracing/go; do \
	  (cd $(ROOT)/$$module && go vet . && "$(CURDIR)/$<" .) || exit; \
	done

generate: build/pb
	cp build/pb/*.pb.go internal/pb

generate-check: build/pb
	diff -rq -x methods.go build/pb internal/pb || { echo 'Run `make generate` in clients/go.'; exit 1; }

# The messages get a private package name, because Go panics if a program also links its own stubs of rollcall.v1.
# The descriptor set drops the comments, and the last step drops the version of protoc.
build/pb: build/tools/protoc-gen-go
	rm -rf build/proto $@
	mkdir -p build/proto/rollcall/goclient $@
	for file in $(PROTOS); do \
	  sed 's|rollcall\([./]\)v1|rollcall\1goclient|' $(ROOT)/proto/rollcall/v1/$${file##*/} > build/proto/$$file || exit; \
	done
	protoc -I build/proto -o build/proto/set $(PROTOS)
	protoc --descriptor_set_in=build/proto/set --plugin=$< --go_out=module=$(PB):build/proto \
	  $(PROTOS:%=--go_opt=M%=$(PB)) $(PROTOS)
	for file in build/proto/*.pb.go; do grep -v '^//.*protoc  ' $$file > $@/$${file##*/}; done

# `go mod tidy` also downloads everything that an offline installation needs.
programs:
	go mod tidy -diff
	go build -race -o build/bin/driver-race ./internal/cmd/driver
	printf '#!/bin/sh\nGORACE=halt_on_error=1 exec "$$0-race" "$$@"\n' > build/bin/driver
	chmod +x build/bin/driver
	go build -o build/bin/bench ./internal/cmd/bench
	go build -C $(EXAMPLE) -o "$(CURDIR)/build/bin/example" .

# Downloads the latest dependencies, which the release tests use beside the lowest ones of go.mod.
matrix:
	go mod tidy -diff -modfile matrix/latest.mod

package:
	rm -rf build/_package
	mkdir -p build/_package/rollcall-go "$(OUT)"
	cp -R go.mod go.sum *.go internal rollcallgrpc rollcallotel README.md $(ROOT)/LICENSE build/_package/rollcall-go
	tar -czf "$(OUT)/rollcall-go-$(VERSION).tar.gz" -C build/_package rollcall-go

build/tools/staticcheck: tools/go.mod
	go build -C tools -o ../$@ honnef.co/go/tools/cmd/staticcheck

build/tools/protoc-gen-go: tools/go.mod
	go build -C tools -o ../$@ google.golang.org/protobuf/cmd/protoc-gen-go
