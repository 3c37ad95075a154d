//lint:file-ignore SA1019 net/http's replacement pools connections by address, not by zone.

package originclient

import (
	"context"
	"errors"
	"io"
	"net/http"

	"golang.org/x/net/http2"
)

// maxRetired limits the connections that an origin can retire under one request.
const maxRetired = 4

// errRefused stands for every way in which an origin shows that it has not processed a request.
var errRefused = http2.StreamError{Code: http2.ErrCodeRefusedStream, Cause: errors.New("the origin did not process the request")}

// IsRefusedStream reports whether the origin did not process the request. It refused the stream, or
// retired the connection before that stream (RFC 9113 §8.7).
func IsRefusedStream(err error) bool {
	stream, ok := errors.AsType[http2.StreamError](err)
	return ok && stream.Code == http2.ErrCodeRefusedStream
}

// roundTrip is like cc.RoundTrip, but returns errRefused if the request can safely be sent again.
//
// The library does not export the errors that mean this. Its Transport recognises them, and asks its
// pool for another connection, so this pool answers that second call with errRefused.
func roundTrip(ctx context.Context, cc *http2.ClientConn, r *http.Request) (*http.Response, error) {
	r = r.WithContext(context.WithValue(ctx, singleUsePool{}, &cc))
	r.GetBody = func() (io.ReadCloser, error) { return http.NoBody, nil } // never sent
	return singleUse.RoundTrip(r)
}

var singleUse = &http2.Transport{AllowHTTP: true, ConnPool: singleUsePool{}}

// singleUsePool hands out the connection in a request's context once. It is also that value's key.
type singleUsePool struct{}

func (singleUsePool) GetClientConn(r *http.Request, _ string) (*http2.ClientConn, error) {
	slot := r.Context().Value(singleUsePool{}).(**http2.ClientConn)
	cc := *slot
	if cc == nil {
		return nil, errRefused
	}
	*slot = nil
	return cc, nil
}

func (singleUsePool) MarkDead(*http2.ClientConn) {}
