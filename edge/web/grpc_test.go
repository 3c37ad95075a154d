package web

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/guardyn-edge/guardyn/zone"
)

// serveGRPC starts a grpc-go origin. Echo returns each message, Upload returns only the last, and
// Once ends the call after the first. Busy reads nothing.
func (n *memoryNode) serveGRPC() *grpc.Server {
	s := grpc.NewServer(grpc.StaticStreamWindowSize(1<<16), grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		method, known := strings.CutPrefix(method, "/test.Service/")
		if method == "Busy" {
			<-stream.Context().Done()
		}
		for m := new(wrapperspb.BytesValue); known; {
			switch err := stream.RecvMsg(m); {
			case err != nil && err != io.EOF:
				return err
			case method == "Once" || method == "Upload" && err == io.EOF:
				return stream.SendMsg(m)
			case method == "Late" && err == io.EOF:
				<-time.After(4 * time.Minute)
				return stream.SendMsg(m)
			case err == io.EOF:
				return nil
			case method == "Echo":
				stream.SendMsg(m)
			}
		}
		return status.Error(codes.Unimplemented, "unknown method")
	}))
	go s.Serve(n.origin)
	n.t.Cleanup(s.Stop)
	return s
}

// callGRPC publishes the site and starts a call through the node.
func (n *memoryNode) callGRPC(method string, change ...func(*zone.Zone)) grpc.ClientStream {
	return n.startCall(n.dialGRPC(change...), method)
}

// dialGRPC publishes the site and returns a channel to the node.
func (n *memoryNode) dialGRPC(change ...func(*zone.Zone)) *grpc.ClientConn {
	a := newAuthority(n.t)
	n.publish(site(memoryOrigin, append(change, scheme(zone.SchemeH2C), tlsHost("www.example.com", a.issue(false, "www.example.com")))...))
	conn, err := grpc.NewClient("passthrough:///www.example.com", grpc.WithTransportCredentials(credentials.NewClientTLSFromCert(a.roots, "")),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return n.host.DialContext(ctx, "tcp", n.TLSAddr().String())
		}))
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { conn.Close() })
	return conn
}

func (n *memoryNode) startCall(conn *grpc.ClientConn, method string) grpc.ClientStream {
	stream, err := conn.NewStream(n.t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/test.Service/"+method)
	if err != nil {
		n.t.Fatal(err)
	}
	return stream
}

func sendMessages(stream grpc.ClientStream, count, size int) {
	m := wrapperspb.Bytes(make([]byte, size))
	for range count {
		stream.SendMsg(m) // RecvMsg reports the error
	}
}

// wantGRPC reads the rest of a call and checks the number of messages and the status.
func wantGRPC(t *testing.T, stream grpc.ClientStream, messages int, code codes.Code) {
	t.Helper()
	got := -1
	var err error
	for ; err == nil; got++ {
		err = stream.RecvMsg(new(wrapperspb.BytesValue))
	}
	if err == io.EOF {
		err = nil
	}
	if got != messages || status.Code(err) != code {
		t.Errorf("got %d messages and %v, want %d and %s", got, err, messages, code)
	}
}

func smallBodies(z *zone.Zone) { z.Ceilings.RequestBody = 1 << 20 }

func TestGRPCStreamsExceedTheBodyCeiling(t *testing.T) {
	count, change := 110, func(*zone.Zone) {} // the default ceiling is 100 MiB
	if testing.Short() {
		count, change = 4, smallBodies
	}
	for method, responses := range map[string]int{"Echo": count, "Upload": 1} {
		t.Run(method, func(t *testing.T) {
			n := startMemoryNode(t, 1<<16)
			n.serveGRPC()
			stream := n.callGRPC(method, change)
			go func() {
				sendMessages(stream, count, 1_000_000)
				stream.CloseSend()
			}()
			wantGRPC(t, stream, responses, codes.OK)
		})
	}
}

func TestGRPCContentTypeDoesNotLiftTheCeiling(t *testing.T) {
	n := startMemoryNode(t, 1<<16)
	received := make(chan int64, 1)
	n.serveOrigin(nil, func(_ http.ResponseWriter, r *http.Request) {
		if size, _ := io.Copy(io.Discard, r.Body); strings.HasSuffix(r.URL.Path, "/Upload") {
			received <- size
		}
	})
	stream := n.callGRPC("Upload", smallBodies)
	sendMessages(stream, 30, 100_000)
	stream.CloseSend()
	wantGRPC(t, stream, 0, codes.ResourceExhausted)
	if size := <-received; size > 1<<20 {
		t.Errorf("an origin without gRPC received %d bytes", size)
	}
}

func TestGRPCCallEndings(t *testing.T) {
	type step func(grpc.ClientStream, *grpc.Server)
	var (
		send      step = func(s grpc.ClientStream, _ *grpc.Server) { sendMessages(s, 1, 10) }
		oversized step = func(s grpc.ClientStream, _ *grpc.Server) { sendMessages(s, 1, 2<<20) }
		finish    step = func(s grpc.ClientStream, _ *grpc.Server) { s.CloseSend() }
		pause     step = func(grpc.ClientStream, *grpc.Server) { <-time.After(4 * time.Minute) }
		crash     step = func(_ grpc.ClientStream, origin *grpc.Server) { origin.Stop() }
	)
	for _, tc := range []struct {
		name, method string
		steps        []step
		messages     int
		code         codes.Code
		minutes      time.Duration
	}{
		{"client pauses", "Upload", []step{send, pause, send, pause, finish}, 1, codes.OK, 8},
		{"late first response", "Late", []step{send, finish}, 1, codes.OK, 4},
		{"idle before the response", "Upload", []step{send}, 0, codes.DeadlineExceeded, 5},
		{"idle during the response", "Echo", []step{send}, 1, codes.DeadlineExceeded, 5},
		{"origin finishes first", "Once", []step{send}, 1, codes.OK, 0},
		{"origin fails before the response", "Upload", []step{send, crash}, 0, codes.Unavailable, 0},
		{"origin fails during the response", "Echo", []step{send, crash}, 1, codes.Unavailable, 0},
		{"oversized first message", "Upload", []step{oversized}, 0, codes.ResourceExhausted, 0},
		{"oversized later message", "Echo", []step{send, oversized}, 1, codes.ResourceExhausted, 0},
		{"blocked by a rule", "Blocked", nil, 0, codes.PermissionDenied, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startMemoryNode(t, 1<<16)
				origin, start := n.serveGRPC(), time.Now()
				stream := n.callGRPC(tc.method, smallBodies,
					rule(zone.PhaseCustom, `http.path == "/test.Service/Blocked"`, zone.ActionBlock, zone.Parameters{}))
				for _, step := range tc.steps {
					step(stream, origin)
					synctest.Wait()
				}
				wantGRPC(t, stream, tc.messages, tc.code)
				if took := time.Since(start).Round(time.Second); took != tc.minutes*time.Minute {
					t.Errorf("the call ended after %s, want %d minutes", took, tc.minutes)
				}
			})
		})
	}
}
