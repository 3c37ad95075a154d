package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/guardyn-edge/guardyn/api/client"
)

// This example lists the workspace's zones, prints the plan and publishes exactly that plan.
func Example() {
	ctx := context.Background()
	c, err := client.New(os.Getenv("GUARDYN_API_URL"), os.Getenv("GUARDYN_TOKEN"), nil)
	if err != nil {
		log.Fatal(err)
	}
	for z, err := range client.All(ctx, c.Zones) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(z.Name)
	}

	plan, err := c.Plan(ctx, client.PlanOptions{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Print(plan.Text)

	result, err := c.Apply(ctx, client.ApplyRequest{ExpectedContentHash: plan.ContentHash})
	if problem, ok := errors.AsType[*client.Error](err); ok && problem.Code == "plan_changed" {
		log.Fatal("the configuration was edited after the plan was made")
	} else if err != nil {
		log.Fatal(err)
	}
	fmt.Println("version", result.Version)
}
