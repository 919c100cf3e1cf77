// Checks the HTTPRoute on standard input, in JSON, against the published types of the Gateway API.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"time"

	gateway "sigs.k8s.io/gateway-api/apis/v1"
	strictjson "sigs.k8s.io/json"
)

// Prints the route as the types write it, which adds each required field that the input lacks.
func run() error {
	text, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	var route gateway.HTTPRoute
	// This is the decoder of the API server. Unlike encoding/json, it tells upper case from lower case.
	problems, err := strictjson.UnmarshalStrict(text, &route)
	if err != nil {
		return err
	}
	if len(problems) > 0 {
		return fmt.Errorf("%v", problems)
	}
	if route.APIVersion != gateway.GroupVersion.String() || route.Kind != "HTTPRoute" {
		return fmt.Errorf("%s %s is not an HTTPRoute of %s", route.APIVersion, route.Kind, gateway.GroupVersion)
	}
	for _, rule := range route.Spec.Rules {
		if rule.Timeouts == nil {
			continue
		}
		for _, timeout := range []*gateway.Duration{rule.Timeouts.Request, rule.Timeouts.BackendRequest} {
			if timeout == nil {
				continue
			}
			if _, err := time.ParseDuration(string(*timeout)); err != nil {
				return fmt.Errorf("timeout %s: %w", *timeout, err)
			}
		}
	}
	return json.NewEncoder(os.Stdout).Encode(route.Spec)
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
