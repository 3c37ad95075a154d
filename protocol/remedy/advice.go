package remedy

import "strings"

// Advice is a way on from a refusal, for which there is a complete command. Its value introduces that
// command. Each needs a case in TestOfferedCommandsWork, which provokes the refusal and runs the command.
type Advice string

// The advice for refusals. That for problems is declared in package problem.
const (
	AcceptOne       Advice = "if this effect is intended"
	AcceptAll       Advice = "if these effects are intended"
	AcceptPlan      Advice = "if the plan above is intended"
	AcceptMarked    Advice = "if the lines marked ! are intended"
	AcceptUnchecked Advice = "replay cannot evaluate this plan; if it is intended"
	CheckFirst      Advice = "to check it against real traffic first"
	AfterRepair     Advice = "once that origin works"
	AwaitOutcome    Advice = "for the outcome"
	TryAgain        Advice = "to try it again without accepting harm"
	AcceptHarm      Advice = "if that harm is intended"

	DropRefused  Advice = "to drop the refused edit, which is still saved"
	DropDraft    Advice = "to drop the saved edit"
	DropTheirs   Advice = "to drop their edit and publish yours"
	DropCheck    Advice = "if the check is out of date"
	SaveInstead  Advice = "to save the edit as a draft instead"
	RepeatEdit   Advice = "to make the edit on top of that change"
	ApplyFirst   Advice = "to publish that draft and then this edit"
	ApplyOthers  Advice = "to publish only the other zones"
	ApplyWhole   Advice = "to publish them together"
	ApplyShared  Advice = "to publish the saved zone as an operator"
	AwaitChange  Advice = "to wait for that change"
	CancelChange Advice = "to cancel that change"

	UndoThis    Advice = "to undo that change"
	UndoLater   Advice = "to undo the later changes too"
	UndoVersion Advice = "to undo only that version"
	UndoNow     Advice = "to undo it now as an operator"
	RollBackNow Advice = "to go back at once as an operator and lose the later changes too"
	EndRollback Advice = "to complete that now as an operator"
	AdoptFirst  Advice = "to recover them first as an operator"

	RequestReview Advice = "to ask a colleague to publish your edits"
	ApproveReview Advice = "to approve and publish it"
	DropWithSites Advice = "to drop the saved edits of those sites too"
	SeparateEdits Advice = "to drop the shared edits and make them again one at a time"

	CreateZone  Advice = "to create the zone first"
	ReplaceSite Advice = "to replace what the host has now"
	KeepNames   Advice = "to keep those names working"
	AfterWait   Advice = "after that wait"
	SaveSwap    Advice = "to save this edit and the removal of the old records as a draft"
	GrantPath   Advice = "to grant it as an operator"
	ShareGrant  Advice = "to grant it to its present users too"
)

const (
	runs    = ", run: "
	andThen = " && "
)

// Run returns the advice with its commands. Nothing but further advice may follow it in a message.
func (a Advice) Run(commands ...string) string {
	return string(a) + runs + strings.Join(commands, andThen)
}

// Then adds a command to a text that ends with the result of Run.
func Then(text, command string) string { return text + andThen + command }
