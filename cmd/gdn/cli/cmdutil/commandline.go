package cmdutil

import (
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// CommandWith returns this invocation as a command to copy into a shell, with more flags and without
// the named ones.
func (a *Invocation) CommandWith(more, without []string) string {
	var words []string
	rest := a.Args
	for len(rest) > 0 && rest[0] != "--" {
		flag, length := FlagAt(a.Command.Flags(), rest)
		given := slices.Clone(rest[:length])
		rest = rest[length:]
		if flag != nil && slices.Contains(without, flag.Name) {
			continue
		}
		if flag != nil && flag.Name == "api-url" {
			given = []string{"--api-url", withoutCredentials(a.APIURL)}
		}
		words = append(words, given...)
	}
	return remedy.Line(slices.Concat(words, a.ImpliedArgs, more, rest)...)
}

// TargetFlags returns the flags that select this invocation's control plane and token.
func (a *Invocation) TargetFlags() (flags []string) {
	for _, flag := range [][2]string{{"--context", a.Context}, {"--api-url", withoutCredentials(a.APIURL)}, {"--token-file", a.TokenFile}} {
		if flag[1] != "" {
			flags = append(flags, flag[:]...)
		}
	}
	return flags
}

// Offer returns advice with a command other than this one, for the same control plane.
func (a *Invocation) Offer(advice remedy.Advice, commands ...string) string {
	var directed []string
	for _, command := range commands {
		directed = append(directed, a.ForThisTarget(command))
	}
	return advice.Run(directed...)
}

// ForThisTarget directs a command to this invocation's control plane.
func (a *Invocation) ForThisTarget(command string) string {
	return remedy.WithFlags(command, a.TargetFlags())
}

// FlagAt returns the flag with which valid arguments start, or nil, and how many of them it takes up.
func FlagAt(flags *pflag.FlagSet, args []string) (flag *pflag.Flag, length int) {
	hasValue := false
	if long, ok := strings.CutPrefix(args[0], "--"); ok {
		long, _, hasValue = strings.Cut(long, "=")
		flag = flags.Lookup(long)
	} else if letters, ok := strings.CutPrefix(args[0], "-"); ok {
		// In -vm or -vmTEXT, the first letter that takes a value ends the group.
		for i := range len(letters) {
			flag, hasValue = flags.ShorthandLookup(letters[i:i+1]), i+1 < len(letters)
			if flag == nil || flag.NoOptDefVal == "" {
				break
			}
		}
	}
	takesNext := flag != nil && flag.NoOptDefVal == "" && !hasValue
	if takesNext && len(args) > 1 {
		return flag, 2
	}
	return flag, 1
}

// withoutCredentials removes the parts of a URL that can hold a secret.
func withoutCredentials(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	u.User, u.RawQuery, u.Fragment = nil, "", ""
	return u.String()
}
