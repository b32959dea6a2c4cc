// This program uses every operation of the client that openapi_client_test.py generates.
// Its arguments are the gateway's URL and a secret.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"time"

	"generated/claims"
)

const cell, path, id = "local", "feature/login", "run #1"

func require(holds bool, step string, result any, err error) {
	if !holds {
		log.Fatalf("%s returned %+v, with the error %v", step, result, err)
	}
}

func main() {
	config := claims.NewConfiguration()
	config.Servers = claims.ServerConfigurations{{URL: os.Args[1]}}
	api := claims.NewAPIClient(config).DefaultAPI
	ctx := context.WithValue(context.Background(), claims.ContextAccessToken, os.Args[2])

	grant, _, err := api.Claim(ctx, cell, path).Id(id).For_("1h").Owner("deploy").Execute()
	require(err == nil && !grant.GetAlreadyHeld(), "the claim", grant, err)

	lock, _, err := api.Show(ctx, cell, path).Execute()
	require(err == nil && lock.HolderCount == 1, "the listing", lock, err)
	holder := lock.Holders[0]
	age := time.Since(time.UnixMilli(int64(holder.SinceUnixMs)))
	require(holder.GetToken() == grant.Token && holder.Owner == "deploy" && age.Abs() < time.Hour,
		"the listing", holder, nil)

	longer, _, err := api.Extend(ctx, cell, path).Id(id).For_("7d").Token(grant.Token).Execute()
	require(err == nil && longer.LeftMs > grant.LeftMs, "the extension", longer, err)

	var refusal *claims.GenericOpenAPIError
	other, _, err := api.Claim(ctx, cell, path).Id("other").For_("1h").Execute()
	require(errors.As(err, &refusal), "the second claim", other, err)
	body, isError := refusal.Model().(claims.Error)
	require(isError && body.Error == "BUSY", "the second claim", refusal.Model(), err)

	release, _, err := api.Release(ctx, cell, path).Id(id).Execute()
	require(err == nil && release.Released, "the release", release, err)
}
