// Package control implements the control plane's business logic: editing, building, planning and
// publishing configuration, as well as history, workspaces, nodes and the audit log. It declares
// the storage interfaces it needs and contains no SQL or HTTP code.
package control
