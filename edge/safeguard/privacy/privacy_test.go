package privacy

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestHasSecret(t *testing.T) {
	for want, targets := range map[bool]string{
		true: `/confirm/da39a3ee5e6b4b0d3255bfef95601890afd80709 /hook/00000000-0000-4000-8000-000000000001
			/s/Xk3fPq9LmZt7aBc /s/%58k%33f%50q%39L /s/Xk3fPq9L/app.js /s/Xk3fPq9L.gif /s/qwhzkdlrmvnxpqtb /key/ABCD-EFGH-IJKL-MNOP
			/unsubscribe/ann@example.com /unsubscribe/ann%40163.com /u?to=ann%40example.com&bad=% /a.js?to=ann@example.com
			/unsubscribe?token=abc123 /orders/7/delete?sig=abcdef /a?b=1;key=2 /a?t=Xk3fPq9L /a.js?token=1 /cart;jsessionid=1`,
		false: `/ /products/1234 /blog/2026-03-02-what-we-learned-this-year /uploads/2026/sunset-1024x768.jpg /logo@2x.png /@ann
			/CHANGELOG.md /wiki/List_of_Roman_Emperors /caf%C3%A9/%E6%97%A5%E6%9C%AC%E8%AA%9E /search?q=red+boots&page=2
			/assets/index-Ds7jF-d9.js /app.css?v=3f9a2c71 /npm/react@18.2.0/index.js /oauth2/callback`,
	} {
		for target := range strings.FieldsSeq(targets) {
			path, query, _ := strings.Cut(target, "?")
			if got := HasSecret(path, query); got != want {
				t.Errorf("%s: got %t, want %t", target, got, want)
			}
			if masked := Mask(path, "*"); HasSecret(masked, "") || (!want && masked != path) {
				t.Errorf("%s is masked as %s", path, masked)
			}
		}
	}
}

func TestRandomTokensAreRecognised(t *testing.T) {
	const hex = "0123456789abcdef"
	const base64 = hex + "ghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_"
	random := rand.New(rand.NewPCG(1, 1))
	for _, c := range []struct {
		alphabet        string
		length, mayMiss int // of 10,000
	}{{hex, 16, 0}, {base64[:62], 16, 0}, {base64, 22, 2}, {base64[:62], 12, 200}, {hex, 12, 1000}} {
		missed := 0
		for range 10_000 {
			token := make([]byte, c.length)
			for i := range token {
				token[i] = c.alphabet[random.IntN(len(c.alphabet))]
			}
			if !IsGenerated(string(token)) {
				missed++
			}
		}
		if missed > c.mayMiss {
			t.Errorf("%+v: missed %d", c, missed)
		}
	}
}

func TestMayRepeat(t *testing.T) {
	const secret = "/s/Xk3fPq9L"
	for u, want := range map[URL]bool{
		{Path: "/", NoStore: true}:                               true,
		{Path: "/", Query: "delete=7", Clients: 1}:               false,
		{Path: "/a", Clients: 3}:                                 true,
		{Path: "/a", Clients: 2}:                                 false,
		{Path: "/a", Clients: 3, NoStore: true}:                  false,
		{Path: secret, Clients: 3}:                               false,
		{Source: Refused, Path: "/a", Clients: 3, NoStore: true}: true,
		{Source: Refused, Path: "/a", Clients: 2}:                false,
		{Source: Refused, Path: secret, Clients: 3}:              false,
		{Source: Logged, Path: "/a"}:                             true,
		{Source: Logged, Path: secret}:                           false,
		{Source: Redirect, Path: "/a"}:                           true,
		{Source: Redirect, Path: "/a", NoStore: true}:            false,
		{Source: Asset, Path: secret}:                            true,
		{Source: Asset, Path: "/a.js", Query: "token=1"}:         false,
	} {
		if got := MayRepeat(u); got != want {
			t.Errorf("%+v: got %t, want %t", u, got, want)
		}
	}
}
