package lazy

import "sync"

// Memo returns a function that remembers the results of parse, but no errors. With limit
// results, it forgets them all. It is safe for concurrent use.
func Memo[T any](limit int, parse func(string) (T, error)) func(string) (T, error) {
	var mu sync.Mutex
	known := map[string]T{}
	return func(text string) (T, error) {
		mu.Lock()
		result, found := known[text]
		mu.Unlock()
		if found {
			return result, nil
		}
		result, err := parse(text)
		if err != nil {
			return result, err
		}
		mu.Lock()
		defer mu.Unlock()
		if len(known) >= limit {
			clear(known)
		}
		known[text] = result
		return result, nil
	}
}
