package evidence

// CodePruneRequired marks the effect of a sync's removals, unless that has CodeMassRemoval. A sync that
// does not accept either fails with the same code.
const CodePruneRequired = "prune_required"

// Codes of the effects with which a file reverses what was edited since its zone's last sync.
const (
	CodeReversesPause      = "reverses_pause"
	CodeReversesDeploy     = "reverses_deploy"     // of a site's origins, which ignore_origins would keep
	CodeReversesMove       = "reverses_move"       // of a directory, or of the origins of a path
	CodeReversesProtection = "reverses_protection" // a block, rate limit, sign-in or declared check
	CodeReadmitsUser       = "readmits_user"       // or restores a password
)
