// Package gateway interprets the headers and errors that reverse proxies generate.
package gateway

import "net/http"

// Advice explains an error status that did not come from the API itself. It returns "" if the
// status is not typical of a proxy.
func Advice(status int) string {
	switch status {
	case http.StatusRequestEntityTooLarge:
		return "a proxy rejected the request as too large: raise its body limit (client_max_body_size in nginx)"
	case http.StatusRequestURITooLong, http.StatusRequestHeaderFieldsTooLarge:
		return "a proxy rejected the URL or headers as too long: raise its limit (large_client_header_buffers in nginx)"
	case http.StatusTooManyRequests:
		return "a proxy is limiting the request rate: try again later, or raise its limit"
	case http.StatusBadGateway, http.StatusServiceUnavailable:
		return "a proxy has no working backend: check that the server behind it is running and ready"
	case http.StatusRequestTimeout, http.StatusGatewayTimeout:
		return "a proxy timed out, but the request may still take effect: raise its timeout (proxy_read_timeout in nginx)"
	}
	return ""
}
