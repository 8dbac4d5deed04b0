#!/usr/bin/env bash
# Writes one fixture with the code of an earlier commit. See README.md.
# usage: generate.sh GENERATOR COMMIT FIXTURE
set -euo pipefail
generator=$1 commit=$2
here=$(cd "$(dirname "$0")" && pwd)
export OUT=$here/$3
src=$(mktemp -d)
trap 'rm -rf "$src"' EXIT
git -C "$here/../../.." archive "$commit" | tar x -C "$src"
mkdir "$OUT" # an existing fixture is never replaced
cd "$src"

if [ -f "$here/generators/$generator.txtar" ]; then
  later='s/^#later //'
  [ "$commit" != dafb397 ] || later='/^#later /d'
  # In 5654a0f, the scripts' command moduleseal takes no CVEs.
  [ "$commit" != 5654a0f ] || sed -i 's/Kernel: agenttest.DefaultID(), Replace/CVEs: args[3:], &/' internal/cli/script_test.go
  sed "$later; s|OUT|$OUT|; s|CVES|$here/cve-1/cves|" "$here/generators/$generator.txtar" >internal/cli/testdata/script/release.txtar
  go test -vet=off -count=1 ./internal/cli -run '^TestScripts$/^release$'
  exit
fi

# Generators that need unexported code are named PACKAGE_test.go and run as a test of that package.
if [ -f "$here/generators/${generator}_test.go" ]; then
  package=${generator%%_*}
  dir=$(find internal -maxdepth 2 -type d -name "$package")
  if [ ! -d "$dir" ]; then
    echo "generator $generator needs exactly one package named $package in commit $commit, found: ${dir:-none}" >&2
    exit 1
  fi
  rm -f "$dir"/*_test.go
  cp "$here/generators/${generator}_test.go" "$dir/"
  sed "s/^package main/package $package/" "$here/generators/common.go" >"$dir/common_test.go"
  [ "$package" != kit ] || sed -i 's/\bchecked\b/succeeded/g' "$dir"/*_test.go # the package has that name
  go test -vet=off -count=1 "./$dir"
  exit
fi

mkdir internal/generator
cp "$here/generators/common.go" "$here/generators/$generator.go" internal/generator/
if [ "$generator" = log ] && [ -d internal/state ]; then # control had been split into several packages
  sed -i -E 's/control\.(New\(|Command|Record|Start|Revert|Pause|Resume)/state.\1/g; s/control\.NewView/index.NewView/
    s/control\.Do\(s, v,/command.Do(s, v.Inventory,/
    s|"afloat/internal/control"|&; "afloat/internal/state"; "afloat/internal/index"; "afloat/internal/command"|' internal/generator/log.go
fi
if [ "$commit" = 12a0cdb ]; then # a package order was text
  sed -i 's/order := d.Packages/order, _ := packages.ParseOrder(d.Payload)/' internal/generator/log_updates.go
fi
if [ "$generator" = interface ]; then
  sed 's/^package compat/package main/' "$here/../surface_test.go" >internal/generator/surface.go
fi
if [ "$generator" = interface -o "$generator" = files ] && [ ! -d internal/model ]; then
  # The release had another module path, and no groups of packages.
  sed -i -E 's|github.com/afloat-project/||; s|afloat/api|afloat/internal/api|; s#(model|engine|builder|host|\.\.)/##g' internal/generator/*.go
fi
go run ./internal/generator
