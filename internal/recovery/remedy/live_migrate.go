package remedy

// liveMigrate moves a healthy guest away from a failing node without interrupting it. It is no rung for a failed guest, which
// it would move as it is (G24).
func liveMigrate() Spec {
	return moves(LiveMigrate, Live, Text{
		Do: "live-migrate", Doing: "live-migrating", Did: "live-migrated",
		Object: "%[2]s to %[3]s",
		Effect: "%s keeps running while it moves.",
	})
}
