package remedy

import "regexp"

// The members of a bridge share only a text as the reason of a revert, which can join the reports of
// several routes and members. A report marks its remedy, so that the reader can be given just one:
//
//	route temps: 3 of 698 messages fail (remedy: guard optional fields with has())
var attached = regexp.MustCompile(` \(remedy: ((?:[^()]|\(\))*)\)`)

// Attach marks advice as the remedy of cause. The only parentheses in advice may be empty pairs.
func Attach(cause, advice string) string { return cause + " (remedy: " + advice + ")" }

// Cut returns the text before the first remedy in reason, and that remedy. Without one, it returns
// reason and "".
func Cut(reason string) (cause, advice string) {
	match := attached.FindStringSubmatchIndex(reason)
	if match == nil {
		return reason, ""
	}
	return reason[:match[0]], reason[match[2]:match[3]]
}

// Remove returns reason without its remedies.
func Remove(reason string) string { return attached.ReplaceAllString(reason, "") }
