package exposure

import (
	"net/http"
	"regexp"
)

// A server that is not a node shows its protections only in its responses.

// Denies reports whether a status means that the client may not have a page.
func Denies(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}

var signInPage = regexp.MustCompile(`(?i)log[_-]?in|sign[_-]?in|auth|sso`)

// AsksToSignIn reports whether a response is a temporary redirect to a sign-in page.
func AsksToSignIn(status int, location string) bool {
	isTemporary := status == http.StatusFound || status == http.StatusSeeOther || status == http.StatusTemporaryRedirect
	return isTemporary && signInPage.MatchString(location)
}
