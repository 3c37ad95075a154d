package zone

import (
	"sync"
	"sync/atomic"
)

// cache holds the results of the functions that PerObject and PerCollection return. Those are few, so
// it is a list.
type cache struct{ first atomic.Pointer[cached] }

type cached struct {
	function *byte // identifies it
	result   any
	next     *cached
}

func (c *cache) load(function *byte) (result any, found bool) {
	for e := c.first.Load(); e != nil; e = e.next {
		if e.function == function {
			return e.result, true
		}
	}
	return nil, false
}

// store returns the result that all callers get, which is another one if that was stored first.
func (c *cache) store(function *byte, result any) any {
	for {
		first := c.first.Load()
		if earlier, found := c.load(function); found {
			return earlier
		}
		if c.first.CompareAndSwap(first, &cached{function, result, first}) {
			return result
		}
	}
}

// PerObject returns a function that caches the result of f for as long as an object exists. Store it in
// a package variable.
//
// The result must depend on nothing but the object, and must not be modified. It must not refer to a
// zone or another object, because it would keep that version in memory.
func PerObject[K Key, V, T any](f func(*Object[K, V]) T) func(*Object[K, V]) T {
	function := new(byte)
	return func(o *Object[K, V]) T {
		o.verify()
		result, found := o.cache.load(function)
		if !found {
			result = o.cache.store(function, f(o))
		}
		typed, _ := result.(T) // fails for a nil interface
		return typed
	}
}

// PerCollection is like [PerObject] for one version of a collection.
func PerCollection[K Key, V, T any](f func(Objects[K, V]) T) func(Objects[K, V]) T {
	function := new(byte)
	ofEmpty := sync.OnceValue(func() T { return f(Objects[K, V]{}) })
	return func(o Objects[K, V]) T {
		if o.list == nil {
			return ofEmpty()
		}
		c := &o.list.cached().cache
		result, found := c.load(function)
		if !found {
			result = c.store(function, f(o))
		}
		typed, _ := result.(T) // fails for a nil interface
		return typed
	}
}

// Where returns a function that selects the objects that pass a test. It is cached by [PerCollection].
func Where[K Key, V any](test func(*V) bool) func(Objects[K, V]) Objects[K, V] {
	return PerCollection(func(all Objects[K, V]) Objects[K, V] {
		var passed []*member[K, V]
		for _, m := range all.members() {
			if test(&m.value) {
				passed = append(passed, m)
			}
		}
		return all.replacedBy(passed)
	})
}
