package ui

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// address is the URL of a page, from which links with other parameters are derived.
type address struct {
	path  string
	query url.Values
}

func addressOf(r *http.Request) address {
	return address{strings.TrimPrefix(r.URL.EscapedPath(), "/live"), r.URL.Query()}
}

// With returns the URL of the first page with parameters replaced. It takes names and values in turn; "" removes a parameter.
func (a address) With(pairs ...string) string {
	query := url.Values{}
	for name := range a.query {
		if value := a.query.Get(name); value != "" && name != "page" {
			query.Set(name, value)
		}
	}
	for i := 0; i+1 < len(pairs); i += 2 {
		if query.Del(pairs[i]); pairs[i+1] != "" {
			query.Set(pairs[i], pairs[i+1])
		}
	}
	if len(query) == 0 {
		return a.path
	}
	return a.path + "?" + query.Encode()
}

// sorting is the order of a table: ?sort=KEY ascending, or ?sort=-KEY descending.
type sorting struct {
	Key  string
	Desc bool
	at   address
	keys []string
}

// sortingOf reads the order from the URL. keys lists the sortable columns, with "-" before those that
// sort in descending order first. The first key is the default, and also replaces an unknown one.
func sortingOf(r *http.Request, keys ...string) sorting {
	s := sorting{at: addressOf(r), keys: keys}
	s.Key, s.Desc = strings.CutPrefix(r.URL.Query().Get("sort"), "-")
	if !slices.Contains(keys, s.Key) && !slices.Contains(keys, "-"+s.Key) {
		s.Key, s.Desc = strings.CutPrefix(keys[0], "-")
	}
	return s
}

// String returns the value of the sort parameter.
func (s sorting) String() string {
	if s.Desc {
		return "-" + s.Key
	}
	return s.Key
}

// directed applies the direction to the result of an ascending comparison.
func (s sorting) directed(order int) int {
	if s.Desc {
		return -order
	}
	return order
}

// column is the argument of the partial "th".
type column struct{ Label, Link, Order, Class string }

// Column returns the header of a sortable column.
func (s sorting) Column(key, label string, classes ...string) column {
	c := column{Label: label, Class: strings.Join(classes, " ")}
	next := sorting{Key: key, Desc: slices.Contains(s.keys, "-"+key)}
	if key == s.Key {
		c.Order, next.Desc = "ascending", !s.Desc
		if s.Desc {
			c.Order = "descending"
		}
	}
	c.Link = s.at.With("sort", next.String())
	return c
}

// pager is the argument of the partial "pager". The URL selects a page by ?page=N, counted from 1.
type pager struct {
	Offset, Size, Total int
	at                  address
}

const maxPage = 1 << 20

// pagerOf reads the page number from the URL. Call withTotal once the number of rows is known.
func pagerOf(r *http.Request, size int) pager {
	n, _ := strconv.Atoi(r.URL.Query().Get("page")) // anything else is the first page
	return pager{Offset: (min(max(n, 1), maxPage) - 1) * size, Size: size, at: addressOf(r)}
}

// withTotal sets the number of rows. A page beyond the end becomes the last page.
func (p pager) withTotal(total int) pager {
	p.Total, p.Offset = total, min(p.Offset, max(total-1, 0)/p.Size*p.Size)
	return p
}

// first returns up to n rows.
func first[T any](rows []T, n int) []T { return rows[:min(len(rows), n)] }

// paginate returns the page of rows that the URL selects.
func paginate[T any](r *http.Request, rows []T, size int) ([]T, pager) {
	p := pagerOf(r, size).withTotal(len(rows))
	return rows[p.Offset:p.Last()], p
}

// First returns the number of the page's first row, counted from 1.
func (p pager) First() int { return p.Offset + 1 }

// Last returns the number of the page's last row.
func (p pager) Last() int { return min(p.Offset+p.Size, p.Total) }

// Previous returns the link to the previous page, or "".
func (p pager) Previous() string {
	if p.Offset == 0 {
		return ""
	}
	return p.at.With("page", strconv.Itoa(p.Offset/p.Size))
}

// Next returns the link to the next page, or "".
func (p pager) Next() string {
	if p.Last() == p.Total {
		return ""
	}
	return p.at.With("page", strconv.Itoa(p.Offset/p.Size+2))
}
