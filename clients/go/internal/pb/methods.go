// Package pb holds the messages of Rollcall's API, and the methods that the library calls.
package pb

// Full method names.
const (
	MethodSession     = "/rollcall.v1.Registry/Session"
	MethodDeregister  = "/rollcall.v1.Registry/Deregister"
	MethodGrantLease  = "/rollcall.v1.Registry/GrantLease"
	MethodRenewLease  = "/rollcall.v1.Registry/RenewLease"
	MethodRevokeLease = "/rollcall.v1.Registry/RevokeLease"
	MethodFollow      = "/rollcall.v1.Traffic/Follow"
	MethodReportCalls = "/rollcall.v1.Traffic/ReportCalls"
	MethodWatchConfig = "/rollcall.v1.Config/Watch"
	MethodListConfig  = "/rollcall.v1.Config/List"
	MethodPutConfig   = "/rollcall.v1.Config/Put"
	MethodLock        = "/rollcall.v1.Locks/Lock"
)
