package remedy

import "strings"

// Way is one way on from a refusal or a problem. Messages end with their ways in words. A front end that
// has its own words shows the cause, and then these values.
type Way struct {
	Text     string   `json:"text" doc:"What to do, or what the commands are for."`
	Commands []string `json:"commands,omitempty" doc:"The commands to run, in order."`
	Applies  string   `json:"applies,omitempty" doc:"The zone whose saved edits the last command publishes, including any that are saved in the meantime."`
	Repeat   bool     `json:"repeat,omitzero" doc:"Whether to repeat the refused request after the commands."`
}

// By returns the advice with its commands.
func (a Advice) By(commands ...string) Way { return Way{Text: string(a), Commands: commands} }

// ByApplying returns the advice with the command that publishes the saved edits of a zone, and accepts
// some effects.
func (a Advice) ByApplying(zone string, accept ...string) Way {
	command := ApplyCommand(zone)
	for _, value := range accept {
		command += " --accept=" + value
	}
	return Way{Text: string(a), Commands: []string{command}, Applies: zone}
}

// Discarding returns the way past the saved edits of some parts of a zone, or else of all.
func Discarding(zone string, parts ...string) Way {
	return Way{Text: string(DropDraft), Commands: []string{DiscardCommand(zone, parts...)}, Repeat: true}
}

// String returns the way on one line.
func (w Way) String() string {
	if len(w.Commands) == 0 {
		return w.Text
	}
	return Advice(w.Text).Run(w.Commands...)
}

// Join returns some ways as the end of a message.
func Join(ways ...Way) string {
	var texts []string
	for _, w := range ways {
		texts = append(texts, w.String())
	}
	return strings.Join(texts, "; ")
}
