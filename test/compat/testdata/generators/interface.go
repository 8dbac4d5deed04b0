package main

import "strings"

func main() { emit("interface.txt", []byte(strings.Join(checked(surface("internal")), "\n")+"\n")) }
