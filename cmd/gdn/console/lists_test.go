package console_test

import "testing"

func TestIPListAcceptsComments(t *testing.T) {
	p := newPlane(t)
	p.addObjects()
	v := p.signIn("editor")
	page := v.get(example + "/rules/list")
	page.submit("object", "name", "feed", "kind", "ip", "items", "; feed\n\nnonsense").want(200, "Line 3")
	for kind, want := range map[string]string{"ip": "203.0.113.0/25", "string": "# feed\r\n203.0.113.0/25 ; one"} {
		page.submit("object", "name", kind, "kind", kind, "items", "# feed\r\n203.0.113.0/25 ; one").want(303)
		if got := v.get(example + "/rules/list?name=" + kind).values("object").Get("items"); got != want {
			t.Errorf("%s list: got %q, want %q", kind, got, want)
		}
	}
}
