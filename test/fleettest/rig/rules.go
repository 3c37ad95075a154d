package rig

import (
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/zone"
)

// PutCustomRules saves the custom rules of a zone, with consent to the loss of any that it replaces.
func PutCustomRules(ctx context.Context, c *client.Client, zoneName string, rules []zone.Rule) error {
	set := client.Ruleset{Rules: rules}
	_, _, err := c.PutRuleset(ctx, zoneName, "custom", set, client.WriteOptions{})
	refusal, ok := errors.AsType[*client.Error](err)
	if !ok || len(refusal.Effects) == 0 {
		return err
	}
	var accept []string
	for _, e := range refusal.Effects {
		accept = append(accept, e.Accept)
	}
	_, _, err = c.PutRuleset(ctx, zoneName, "custom", set, client.WriteOptions{Accept: &accept})
	return err
}
