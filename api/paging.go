package api

import (
	"cmp"
	"context"
	"iter"
	"net/http"
	"net/url"
	"strconv"
)

// A list is paged only if the request has the parameter limit or cursor.
const (
	// HeaderNextCursor holds the cursor of the next page. The last page does not have it.
	HeaderNextCursor = "Afloat-Next-Cursor"
	// DefaultPageSize applies to a request that has a cursor but no limit.
	DefaultPageSize = 100
	// MaxPageSize is the largest limit.
	MaxPageSize = 1000
)

// PageOptions selects one page of a list.
type PageOptions struct {
	// Limit is the maximum number of items. Zero means [DefaultPageSize].
	Limit int
	// Cursor is the Next of the previous page, or empty for the first page.
	Cursor string
}

// Page is one page of a list.
type Page[T any] struct {
	Items []T
	// Next is the cursor of the next page. It is empty on the last page.
	Next string
}

// Items iterates over a whole list, which it fetches in pages of the given size. An error ends
// the iteration. An item that exists throughout is yielded exactly once.
func Items[T any](ctx context.Context, size int, fetch func(context.Context, PageOptions) (Page[T], error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for options := (PageOptions{Limit: size}); ; {
			page, err := fetch(ctx, options)
			if err != nil {
				var zero T
				yield(zero, err)
				return
			}
			for _, item := range page.Items {
				if !yield(item, nil) {
					return
				}
			}
			if options.Cursor = page.Next; page.Next == "" {
				return
			}
		}
	}
}

func getPage[T any](ctx context.Context, c *Client, path string, query url.Values, o PageOptions) (Page[T], error) {
	query.Set("limit", strconv.Itoa(cmp.Or(o.Limit, DefaultPageSize)))
	if o.Cursor != "" {
		query.Set("cursor", o.Cursor)
	}
	var next string
	items, err := call[[]T](ctx, c, request{method: http.MethodGet, path: path, query: query, nextCursor: &next})
	if err != nil {
		return Page[T]{}, err
	}
	return Page[T]{Items: items, Next: next}, nil
}

// HostsPage returns a page of the hosts that match a label selector, ordered by ID.
func (c *Client) HostsPage(ctx context.Context, selector string, o PageOptions) (Page[Host], error) {
	return getPage[Host](ctx, c, PathHosts, url.Values{"select": {selector}}, o)
}

// RebootDebtsPage returns a page of the hosts that are due a reboot, ordered by ID.
func (c *Client) RebootDebtsPage(ctx context.Context, o PageOptions) (Page[RebootDebt], error) {
	return getPage[RebootDebt](ctx, c, PathDebts, url.Values{}, o)
}

// RolloutsPage returns a page of the rollouts that are not archived, the newest first.
func (c *Client) RolloutsPage(ctx context.Context, o PageOptions) (Page[Rollout], error) {
	return getPage[Rollout](ctx, c, PathRollouts, url.Values{}, o)
}

// RolloutHostsPage returns a page of the hosts of a rollout, ordered by ID.
func (c *Client) RolloutHostsPage(ctx context.Context, id string, o PageOptions) (Page[RolloutHost], error) {
	return getPage[RolloutHost](ctx, c, resourcePath(PathRollouts, id)+"/hosts", url.Values{}, o)
}

// BundlesPage returns a page of the catalog, ordered by digest.
func (c *Client) BundlesPage(ctx context.Context, o PageOptions) (Page[Bundle], error) {
	return getPage[Bundle](ctx, c, PathBundles, url.Values{}, o)
}

// TokensPage returns a page of the join tokens, the newest first.
func (c *Client) TokensPage(ctx context.Context, o PageOptions) (Page[Token], error) {
	return getPage[Token](ctx, c, PathTokens, url.Values{}, o)
}

// KeysPage returns a page of the API keys, the newest first.
func (c *Client) KeysPage(ctx context.Context, o PageOptions) (Page[Key], error) {
	return getPage[Key](ctx, c, PathAccess, url.Values{}, o)
}
