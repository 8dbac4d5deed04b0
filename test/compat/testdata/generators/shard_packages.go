package main

import (
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func main() {
	shared := filled[plan.Packages]()
	shared.Runs[0].Sets = []packages.Set{{
		Platform: packages.Platform{OS: "debian", Release: "12", Arch: "amd64"},
		Packages: []packages.Package{{Name: "nginx", Arch: "amd64", Version: "1.22.1-9"}},
	}}
	post := plan.Post{Packages: &shared}
	emit("post", checked(post.Encode()))
	emitJSON("post.json", post)
}
