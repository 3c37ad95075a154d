package describe

import (
	"net/url"
	"strings"
)

// PasskeyURL replaces a loopback address in a URL of the console with localhost. Browsers use passkeys
// only with a host name.
func PasskeyURL(link string) string {
	u, err := url.Parse(link)
	if err != nil || u.Scheme != "http" {
		return link
	}
	if host := u.Hostname(); host != "127.0.0.1" && host != "::1" {
		return link
	}
	u.Host = strings.TrimSuffix("localhost:"+u.Port(), ":")
	return u.String()
}
