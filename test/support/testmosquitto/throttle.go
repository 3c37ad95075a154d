package testmosquitto

import (
	"io"
	"time"
)

// Throttle returns a reader that delivers at most perSecond bytes a second. It works in virtual
// time.
func Throttle(r io.Reader, perSecond int) io.Reader { return throttled{r, perSecond} }

type throttled struct {
	from      io.Reader
	perSecond int
}

func (t throttled) Read(p []byte) (int, error) {
	n, err := t.from.Read(p[:min(len(p), t.perSecond/10)])
	<-time.After(time.Duration(n) * time.Second / time.Duration(t.perSecond))
	return n, err
}
