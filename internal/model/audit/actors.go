package audit

// HostActor returns the actor for a host.
func HostActor(id string) Actor { return Actor{Kind: ActorHost, Name: id} }

// ServerActor returns the actor for the server's own decisions.
func ServerActor() Actor { return Actor{Kind: ActorServer} }

// StrangerActor returns the actor for an unauthenticated client at an address.
func StrangerActor(remote string) Actor { return Actor{Kind: ActorStranger, Name: remote} }
