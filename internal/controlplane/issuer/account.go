package issuer

import (
	"context"

	"github.com/mholt/acmez/v3/acme"
)

// LookUpAccount returns the URL of the fleet's account at the CA, or why that failed. Both are empty
// if the account is not registered yet. It changes nothing.
func (i *Issuer) LookUpAccount(ctx context.Context) (url, failure string) {
	ctx = context.WithValue(ctx, lastResponseKey{}, new(lastResponse))
	account, err := i.ca.GetAccount(ctx, acme.Account{PrivateKey: i.ca.key})
	if problem := problemType(err); err == nil || problem == acme.ProblemTypeAccountDoesNotExist ||
		problem == acme.ProblemTypeExternalAccountRequired && i.cfg.EABKeyID != "" {
		return account.Location, ""
	}
	_, failure = describe(err)
	return "", failure
}
