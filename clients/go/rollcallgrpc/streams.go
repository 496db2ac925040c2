package rollcallgrpc

import (
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// streams has only the methods of the program's generated code, since a proxy may see any number of names.
var streams sync.Map

// isStream looks a method up in the generated code, because gRPC gives a balancer only its name.
func isStream(fullMethod string) bool {
	if known, ok := streams.Load(fullMethod); ok {
		return known.(bool)
	}
	name := strings.Replace(strings.TrimPrefix(fullMethod, "/"), "/", ".", 1)
	descriptor, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	method, ok := descriptor.(protoreflect.MethodDescriptor)
	if !ok {
		return false
	}
	result := method.IsStreamingClient() || method.IsStreamingServer()
	streams.Store(fullMethod, result)
	return result
}
