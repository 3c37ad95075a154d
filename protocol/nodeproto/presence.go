package nodeproto

// Presence says whether publications can count on a node, or why they cannot.
type Presence string

// A node is absent unless it is Present or Unheard.
const (
	// Present nodes are in contact, and follow the live version.
	Present Presence = "present"
	// Unheard nodes have not had time to reach a control plane that has just started or recovered.
	Unheard    Presence = "unknown"
	NotStarted Presence = "not_started"
	// Stopped nodes have announced their shutdown.
	Stopped Presence = "stopped"
	// Silent nodes have missed their contact interval. They may still serve visitors.
	Silent Presence = "silent"
	// Outdated nodes are in contact, but do not install a version that the others serve.
	Outdated Presence = "outdated"
	// Held nodes hold back some edits at their administrator's command.
	Held Presence = "held"
)

// Absent reports whether publications continue without the node.
func (p Presence) Absent() bool { return p != Present && p != Unheard }

// InContact reports whether the node's last reports are current.
func (p Presence) InContact() bool { return p == Present || p == Outdated || p == Held }

// Phrase completes a sentence that begins with the node's name.
func (p Presence) Phrase() string {
	switch p {
	case Unheard:
		return "has not reconnected yet"
	case NotStarted:
		return "has never connected"
	case Stopped:
		return "has stopped"
	case Held:
		return "is on hold"
	}
	return "is " + string(p)
}

const (
	// CodeDiskFailed is the AckError code of a node that cannot write to its state directory.
	CodeDiskFailed = "disk_failed"
	// CodeRemoved is the code of a problem in a 401 response. It says that an operator has removed the
	// node. A 401 without it may only mean that the database was restored.
	CodeRemoved = "node_removed"
)
