package remedy

import (
	"regexp"
	"strings"
)

// Fix is one way to remove a problem. Text and Command can hold the variables of a Target, such as
// {zone}. A word of Command in capitals, such as URL, is for the reader to fill in.
type Fix struct {
	Text    string // names no command, so that it suits every front end
	Action  Action // decides the permission and the console's page
	Command string // may be empty
	Saves   Saving
}

// Saving says how the edit that a command makes gets published.
type Saving int

// The kinds of Saving.
const (
	NoEdit Saving = iota
	ByFlag        // the command takes --now
)

// Target holds what a fix acts on. A field is empty if it is unknown or does not apply.
type Target struct {
	Zone, Workspace string
	Host            string
	// Name is the name of the object, or whatever else identifies it, such as a change's ID.
	Name string
	// Rule names a rule that refuses requests.
	Rule string
	// Pool is set only for a pool that a user has named.
	Pool string
	// PHP is the address of the server that has the problem, if that is PHP-FPM.
	PHP string
	// Site holds the arguments that select a site or its prefix. Backend holds the options that
	// replace the server which has the problem, and keep the others.
	Site, Backend []string
	// Parts holds the sites, records and objects whose saved edits have the problem.
	Parts []string
}

var variable = regexp.MustCompile(`\{[a-z]+\}`)

// expand replaces the variables in text, and reports whether t has them all.
func (t Target) expand(text string, format func(string) string) (expanded string, complete bool) {
	values := map[string][]string{
		"{zone}": {t.Zone}, "{workspace}": {t.Workspace}, "{host}": {t.Host}, "{name}": {t.Name},
		"{pool}": {t.Pool}, "{site}": t.Site, "{backend}": t.Backend, "{parts}": t.Parts, "{rule}": {t.Rule}, "{php}": {t.PHP},
	}
	complete = true
	expanded = variable.ReplaceAllStringFunc(text, func(name string) string {
		var words []string
		for _, word := range values[name] {
			if word != "" {
				words = append(words, format(word))
			}
		}
		complete = complete && words != nil
		return strings.Join(words, " ")
	})
	return expanded, complete
}

// Offer is a fix for one target and one reader. The API's type Remedy has the same fields.
type Offer struct {
	Text   string
	Action string
	Needs  string
	// Ask names who can apply the fix if the reader cannot. Commands and Link are then empty.
	Ask      string
	Commands []string
	Link     string
}

// Choose returns the first of the fixes that suits the target and that the reader may use. If they may
// use none, it returns the last, which must therefore need no variable other than {zone}.
func Choose(fixes []Fix, t Target, reader Rights) Offer {
	for _, f := range fixes {
		if offer, suits := f.offer(t, reader); suits && offer.Ask == "" {
			return offer
		}
	}
	offer, _ := fixes[len(fixes)-1].offer(t, reader)
	return offer
}

func (f Fix) offer(t Target, reader Rights) (o Offer, suits bool) {
	text, hasText := t.expand(f.Text, strings.TrimSpace)
	command, hasCommand := t.expand(f.Command, Quote)
	suits = hasText && hasCommand
	o = Offer{Text: text, Action: string(f.Action), Needs: string(f.Action.Page().Needs), Ask: reader.Performer(f.Action)}
	if o.Ask != "" || !suits {
		return o, suits
	}
	o.Link = f.Action.link(t)
	publisher := reader.Performer(Publish)
	switch {
	case command == "":
	case f.Saves == NoEdit:
		o.Commands = []string{command}
	case reader.Review:
		o.Commands = []string{command, ReviewCommand(t.Zone)}
	case publisher != "":
		o.Commands = []string{command}
		o.Text += "; " + publisher + " must then publish the edit"
	default:
		o.Commands = []string{command + " --now"}
	}
	return o, true
}

// Sentence returns the offer without its commands.
func (o Offer) Sentence() string {
	if o.Ask != "" {
		return o.Text + " (ask " + o.Ask + ")"
	}
	return o.Text
}

// String returns the offer on one line, with its commands.
func (o Offer) String() string {
	if o.Commands == nil {
		return o.Sentence()
	}
	return o.Sentence() + ": " + strings.Join(o.Commands, " && ")
}
