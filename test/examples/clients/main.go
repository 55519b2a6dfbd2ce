// Calls each route with the generated client. Arguments: the helper's URL, and the requests as JSON.
package main

import (
	"context"
	"encoding/json"
	"os"
	"reflect"

	"client/eigenx"
)

func must(err any) {
	if err != nil {
		panic(err)
	}
}

func main() {
	client, err := eigenx.NewClientWithResponses(os.Args[1])
	must(err)
	var requests map[string]json.RawMessage
	must(json.Unmarshal([]byte(os.Args[2]), &requests))
	health, err := client.HealthWithResponse(context.Background())
	must(err)
	responses := map[string][]any{"health": {health.StatusCode(), health.JSON200}}
	for route, fields := range requests {
		method := reflect.ValueOf(client).MethodByName(route + "WithResponse")
		params, body := reflect.New(method.Type().In(1).Elem()), reflect.New(method.Type().In(2))
		params.Elem().FieldByName("EigenxRequest").SetString("true")
		must(json.Unmarshal(fields, body.Interface()))
		results := method.Call([]reflect.Value{reflect.ValueOf(context.Background()), params, body.Elem()})
		must(results[1].Interface())
		status := results[0].Interface().(interface{ StatusCode() int }).StatusCode()
		responses[route] = []any{status, results[0].Elem().FieldByName("JSON200").Interface()}
	}
	must(json.NewEncoder(os.Stdout).Encode(responses))
}
