package password

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/syntax/passwordhash"
)

const vectorPassword = "pässword: 1"

// vectors holds hashes of vectorPassword, from the fastest to the slowest. Apache's htpasswd 2.4 wrote
// them, except for {SSHA} (Python's hashlib) and $1$ (openssl passwd).
var vectors = []string{
	"{SHA}kPD7W6rOK8KdpmALffwOKqVgraA=",
	"{SSHA}zLjJqKzSaHRlakoN7JAEqwjuHBNzYWx0",
	"$1$TwLAHWe5$twKoea.F2noDWCDU1GtJT1",
	"$apr1$zT6Scm0G$2lBFOu1jyeX8B0dXAp01m0",
	"$6$rounds=1000$GHWuVGN2R1eM74Ni$lTyDgksvMR4PX.8F3qID9hq6SmF/kS7YHubiJCxCZHPWNVZogpRLLMMKQf2CCgAjV2TjXb.Hr9CfNByNGrPAs.",
	"$2y$05$cEq.cVhjIqKAJaW6oDYP7elhOv/9J9dcUnQxpmoq7EwF76Fi5hq/i",
	"$5$BYEeg1n9SMePlUiN$9WXQ3AcWSJaVqgPtco2oq8QSkRowZFQXShUL8U4qR05",
	"$5$rounds=5000$F8Shi4QUK2MvhOPC$Q5zB6d91D6EBkiJ8backlYSsRstFOhHuAuJNn/5KxY1",
	"$6$JqymNTl3eTpwvHFL$w4GrZI0EHfj0lNDX9nb8ZqUm4fwO3WUIemcDB1sXFSWyYLfjzFG1izNkRG7diXSYYE49qJebggmgTQUiMUb2z.",
}

func TestCompareAcceptsEveryHtpasswdScheme(t *testing.T) {
	for _, hash := range vectors {
		if err := Compare([]byte(hash), []byte(vectorPassword)); err != nil {
			t.Errorf("%s: %v", hash, err)
		}
		for _, wrong := range []string{"", vectorPassword + " ", hash, strings.Repeat("x", longestPassword+1)} {
			if Compare([]byte(hash), []byte(wrong)) == nil {
				t.Errorf("%s accepts %q", hash, wrong)
			}
		}
	}
}

func TestDecoyCostsAsMuchAsTheSlowestHash(t *testing.T) {
	users := map[string]string{}
	for _, hash := range vectors {
		users[hash] = hash
		decoy := Decoy(users)
		want, _ := passwordhash.Parse(hash)
		if got, err := passwordhash.Parse(decoy); err != nil || got.Work != want.Work {
			t.Errorf("the decoy %s for %s has work %d, want %d: %v", decoy, hash, got.Work, want.Work, err)
		}
		if Compare([]byte(decoy), []byte(vectorPassword)) == nil {
			t.Errorf("the decoy %s accepts a password", decoy)
		}
	}
}
