package probe

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"
)

const traceLength = 90 // seconds, before the change and after it

// eachSecond returns one successful request for each second from first on, as edit modifies it.
func eachSecond(first int, edit func(second int, r *traced)) (all trace) {
	for second := first; second < traceLength; second++ {
		r := traced{at: time.Duration(second) * time.Second, status: http.StatusOK, request: http.Header{}, response: http.Header{}}
		edit(second, &r)
		all = append(all, r)
	}
	return all
}

// members lets five signed-in clients take turns. after edits the requests that follow the change.
func members(method, path string, after func(second int, r *traced)) trace {
	return eachSecond(-traceLength, func(second int, r *traced) {
		n := (second + traceLength) % 5
		r.call = call{address(n), method, path}
		r.request.Set("Authorization", fmt.Sprint("Bearer ", n))
		r.response.Set("Content-Type", "application/json")
		if second >= 0 && after != nil {
			after(second, r)
		}
	})
}

// failEvery gives one in n requests the status.
func failEvery(n, status int) func(int, *traced) {
	return func(second int, r *traced) {
		if second%n == 0 {
			r.status = status
		}
	}
}

// strangers lets twenty new addresses load the front page, and then send a request that fails.
func strangers(method, path string, status int, header http.Header) (all trace) {
	for second := range traceLength {
		at, client := time.Duration(second)*time.Second+step, address(1<<20+second%20)
		all = append(all,
			traced{at: at, call: call{client, "GET", "/"}, status: http.StatusOK},
			traced{at: at, call: call{client, method, path}, status: status, request: header})
	}
	return all
}

func (all trace) with(edit func(*traced)) trace {
	for i := range all {
		edit(&all[i])
	}
	return all
}

func withCookie(r *traced) { r.request = http.Header{"Cookie": {"session=1"}} }

func TestTracesOfHarm(t *testing.T) {
	for name, requests := range map[string]trace{
		"half of all writes are forbidden": members("PUT", "/files/1", failEvery(2, 403)),
		"the same with cookies":            members("PUT", "/files/1", failEvery(2, 403)).with(withCookie),
		"all writes are forbidden":         members("PUT", "/files/1", failEvery(1, 403)),
		"a third of all writes conflict":   members("PUT", "/files/1", failEvery(3, 409)),
		"an API returns a page":            members("GET", "/api/me", func(_ int, r *traced) { r.response.Set("Content-Type", "text/html") }),
		"WebSockets are not upgraded": members("GET", "/socket", nil).with(func(r *traced) {
			r.request.Set("Upgrade", "websocket")
			if r.at < 0 {
				r.status = http.StatusSwitchingProtocols
			}
		}),
	} {
		t.Run(name, func(t *testing.T) { requests.want(t, undone) })
	}
}

func TestTracesThatMustUndoNothing(t *testing.T) {
	forged, cookie := http.Header{"Authorization": {"Bearer forged"}}, http.Header{"Cookie": {"csrf=1"}}
	writers, readers := members("PUT", "/files/1", nil), members("GET", "/files/report", nil)
	commenters := members("POST", "/comments", nil).with(func(r *traced) { r.request = cookie })
	guests := members("POST", "/comments", nil).with(func(r *traced) { r.request = http.Header{} })
	// Each session serves two requests, and fails the third. Its client then signs in again.
	expiring := func(status int) trace {
		return members("POST", "/inbox", func(second int, r *traced) {
			turn := second / 5
			r.request.Set("Authorization", fmt.Sprint("Bearer ", r.client, turn/3))
			if turn%3 == 2 {
				r.status = status
			}
		})
	}
	for name, requests := range map[string]trace{
		"sessions expire with 401": expiring(401),
		"sessions expire with 403": expiring(403),
		"four tabs poll with expired sessions": members("GET", "/inbox", func(second int, r *traced) {
			if second > 10 && r.client != address(0) {
				r.status = http.StatusUnauthorized
			}
		}),
		"scanners":                     slices.Concat(readers, strangers("GET", "/files/.env", 404, nil)),
		"strangers are challenged":     slices.Concat(writers, strangers("PUT", "/files/1", 401, nil)),
		"forged credentials in reads":  slices.Concat(readers, strangers("GET", "/files/report", 403, forged)),
		"forged credentials in writes": slices.Concat(writers, strangers("PUT", "/files/1", 403, forged)),
		"forged cookies while members are absent": slices.Concat(
			commenters[:traceLength], guests, strangers("POST", "/comments", 403, cookie), strangers("POST", "/comments", 404, cookie)),
		"strangers spoil half of their own forms": slices.Concat(
			commenters, strangers("POST", "/comments", 200, cookie), strangers("POST", "/comments", 400, cookie)),
		"the same with a token that the origin ignores": slices.Concat(
			commenters, strangers("POST", "/comments", 200, forged), strangers("POST", "/comments", 400, forged)),
		"the origin restarts": members("PUT", "/files/1", func(second int, r *traced) {
			if second < 15 {
				r.status = http.StatusBadGateway
			}
		}),
		"writes began to fail before the change": members("PUT", "/files/1", nil).with(func(r *traced) {
			if r.at > -40*time.Second && r.at%(2*time.Second) == 0 {
				r.status = http.StatusConflict
			}
		}),
	} {
		t.Run(name, func(t *testing.T) {
			for _, p := range []playback{{}, justRestarted} {
				if got, reason := requests.play(t, p); got == undone {
					t.Errorf("%+v: the change is undone %s", p, reason)
				}
			}
		})
	}
	if got, reason := members("PUT", "/files/1", failEvery(1, 503)).play(t, playback{sharedOutage: true}); got != kept {
		t.Errorf("in an outage of both origins, the change is %s %s", got, reason)
	}
}

// randomTrace returns requests of one kind, of which some fail after the change.
func randomTrace(random *rand.Rand) trace {
	statuses := []int{200, 400, 401, 403, 404, 413, 500}
	method := []string{"GET", "PUT"}[random.IntN(2)]
	requests := members(method, "/files/report", failEvery(1+random.IntN(3), statuses[random.IntN(len(statuses))]))
	if random.IntN(2) == 0 {
		return requests.with(withCookie)
	}
	return requests
}

func TestSuccessesAfterARestartNeverWeakenTheVerdict(t *testing.T) {
	for _, successes := range []time.Duration{0, 1, 2, 3, 4, 10, 60} {
		p := playback{restart: -successes*time.Second - 1}
		if got, _ := members("GET", "/files/report", failEvery(1, 403)).play(t, p); got != undone {
			t.Errorf("with %d requests between the restart and the change, it is %s", int(successes), got)
		}
	}
}

func TestRestartsAndOtherKindsDoNotChangeTheVerdict(t *testing.T) {
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		requests := randomTrace(random)
		first := requests[traceLength]
		want, _ := requests.play(t, playback{})

		restarted := playback{restart: -time.Duration(random.IntN(8))*time.Second - 1}
		if got, _ := requests.play(t, restarted); got != want {
			t.Errorf("seed %d, %s %d: the change is %s, but with %+v it is %s", seed, first.method, first.status, want, restarted, got)
		}
		for range 1 + random.IntN(5) {
			requests = append(requests, eachSecond(-random.IntN(traceLength), func(_ int, r *traced) {
				r.call = call{address(100 + random.IntN(500)), "GET", pages[random.IntN(len(pages))]}
			})...)
		}
		if got, _ := requests.play(t, playback{}); got != want {
			t.Errorf("seed %d, %s %d: the change is %s, but beside other traffic it is %s", seed, first.method, first.status, want, got)
		}
	}
}

func TestNoMemberUndoesAChangeAlone(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 1))
		own := randomTrace(random).with(func(r *traced) { r.client = address(0) })
		requests := slices.Repeat(own, 1+random.IntN(4))
		if random.IntN(2) == 0 {
			requests = append(requests, members(own[0].method, own[0].path, nil)...)
		}
		if got, reason := requests.play(t, playback{restart: -time.Duration(random.IntN(2))}); got == undone {
			t.Errorf("seed %d: the change is undone %s", seed, reason)
		}
	}
}
