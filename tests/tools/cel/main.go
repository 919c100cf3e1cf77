// Evaluates CEL expressions with cel-go, configured as in zot. The argument is the value of `claims` as JSON. For each
// line of the standard input, the program prints true, false, error (the evaluation failed) or refused (not compiled).
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"os"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/ext"
)

func outcome(env *cel.Env, source string, claims map[string]any) string {
	tree, issues := env.Compile(source)
	if issues.Err() != nil {
		return "refused"
	}
	program, err := env.Program(tree, cel.EvalOptions(cel.OptOptimize))
	if err != nil {
		return "refused"
	}
	value, _, err := program.Eval(map[string]any{"claims": claims})
	if err != nil {
		return "error"
	}
	return fmt.Sprint(value.Value())
}

func main() {
	var claims map[string]any
	if err := json.Unmarshal([]byte(os.Args[1]), &claims); err != nil {
		log.Fatal(err)
	}
	env, err := cel.NewEnv(cel.Variable("claims", cel.MapType(cel.StringType, cel.DynType)),
		ext.Strings(), ext.Sets(), ext.Encoders(), cel.OptionalTypes(),
		cel.CrossTypeNumericComparisons(true), cel.DefaultUTCTimeZone(true), cel.HomogeneousAggregateLiterals())
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(outcome(env, lines.Text(), claims))
	}
}
