package credential

import "testing"

func TestCompoundNames(t *testing.T) {
	for name, want := range map[string]bool{
		"X-Authid": true, "X-Sessionguid": true, "X-Tenantid": true, "X-Client-Id": true, "X-Accesscode": true, "X-Customer-Id": true,
		"X-Request-Id": false, "X-Client-Ip": false, "X-Country-Code": false,
	} {
		if got := Header(name); got != want {
			t.Errorf("Header(%q) = %t", name, got)
		}
	}
	for query, want := range map[string]bool{"verify=1-a": true, "md5=a": true, "client_id=a": true, "id=7&v=2": false} {
		if got := InRequest(nil, query, nil); got != want {
			t.Errorf("query %q: got %t", query, got)
		}
	}
}
