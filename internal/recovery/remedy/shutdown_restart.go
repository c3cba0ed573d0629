package remedy

// shutdownRestart restarts a guest that still answers: its services stop in order, and it boots again. The VM keeps running,
// so that the cluster notices nothing; see wmi.Host.RebootGuest for why it is no shutdown followed by a start.
func shutdownRestart() Spec {
	return restarts(ShutdownRestart, RebootGuest, Text{
		Do: "shut down and start", Doing: "shutting down and starting", Did: "shut down and started",
		Object: "%[2]s",
	})
}
