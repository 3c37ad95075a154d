package servercmd

import (
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
)

func (a *Commands) acmeConfig() (c controlhost.ACMEConfig) {
	for name, field := range cmdutil.ACMEVariables(&c) {
		*field = a.Getenv(name)
	}
	if c.Enabled() && c.Resolvers == "" {
		c.Resolvers = a.Getenv(cmdutil.EnvAliasResolvers)
	}
	return c
}

const acmeHelp = `

Setting either of the next two variables enables automatic certificates and accepts the CA's terms:

  GUARDYN_ACME_EMAIL           contact address of the ACME account
  GUARDYN_ACME_DIRECTORY       directory URL of the CA (default: Let's Encrypt)
  GUARDYN_ACME_CA_FILE         PEM roots for connections to the CA (default: the system's)
  GUARDYN_ACME_EAB_KEY_ID      key ID for external account binding
  GUARDYN_ACME_EAB_KEY         HMAC key for external account binding
  GUARDYN_ACME_PROFILE         certificate profile (default: chosen by the CA)
  GUARDYN_ACME_ACCOUNT_SECRET  secret from which the account key is derived (default: the signing key)
  GUARDYN_ACME_RESOLVERS       resolvers that check where failing names lead (default: the alias resolvers)`
