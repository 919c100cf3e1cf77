// The types of the registry's answers. `./dev reference` generates openapi.d.ts from docs/reference/openapi.yaml.
import type { components, operations } from './openapi';

/** A named schema, such as Schema<'Robot'>. */
export type Schema<Name extends keyof components['schemas']> = NonNullable<components['schemas'][Name]>;

/** The JSON of an operation's response with status 200, such as Answer<'listRobots'>. */
export type Answer<Id extends keyof operations> = operations[Id]['responses'] extends {
  200: { content: { 'application/json': infer Body } };
}
  ? Body
  : never;

/** The JSON body of an operation's request, such as Body<'createRobot'>. */
export type Body<Id extends keyof operations> =
  NonNullable<operations[Id]['requestBody']> extends { content: { 'application/json': infer Fields } } ? Fields : never;

/** An item of a list that may be absent. */
export type ItemOf<List extends unknown[] | undefined> = NonNullable<List>[number];
