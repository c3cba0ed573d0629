package remedy

// moveSave is a quick migration: the guest is saved, moved to another node and resumed there.
func moveSave() Spec {
	return moves(MoveSave, Save, Text{
		Do: "move", Doing: "moving", Did: "moved",
		Object: "%[2]s in a saved state to %[3]s",
		Effect: "%s is saved while it moves. Its SQL Servers keep their state, but connections may break.",
	})
}
