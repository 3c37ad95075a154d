package client

import (
	"context"
)

// Collection accesses any kind of zone object by its path segment, such as "pools". T is the type
// of an object, and S the type of its entry in a listing.
type Collection[T, S any] struct {
	Client  *Client
	Segment string
}

// List lists a zone's objects by name.
func (c Collection[T, S]) List(ctx context.Context, zoneName string, o PageOptions) (*Page[Object[S]], error) {
	return get[Page[Object[S]]](ctx, c.Client, path("v1", "zones", zoneName, c.Segment), o.values(nil))
}

// Singleton returns the object and revision of a kind that has one per zone, such as "settings".
func (c Collection[T, S]) Singleton(ctx context.Context, zoneName string) (*T, int64, error) {
	return getObject[T](ctx, c.Client, path("v1", "zones", zoneName, c.Segment))
}

// Get returns an object and its revision.
func (c Collection[T, S]) Get(ctx context.Context, zoneName, name string) (*T, int64, error) {
	return getObject[T](ctx, c.Client, path("v1", "zones", zoneName, c.Segment, name))
}

// Put creates or replaces an object, and returns its normal form and revision.
func (c Collection[T, S]) Put(ctx context.Context, zoneName, name string, v T, o WriteOptions) (*T, int64, error) {
	return putObject(ctx, c.Client, path("v1", "zones", zoneName, c.Segment, name), v, o)
}

// Delete deletes an object.
func (c Collection[T, S]) Delete(ctx context.Context, zoneName, name string, o WriteOptions) error {
	return c.Client.delete(ctx, path("v1", "zones", zoneName, c.Segment, name), o)
}
