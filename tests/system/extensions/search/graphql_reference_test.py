"""Compares the GraphQL engine with graphql-js, the reference implementation, on the schema that the server serves."""

import json
import shutil

import hansa_testing
import search_catalog

PACKAGES = hansa_testing.CLIENTS / 'graphql-js'
# Reads {introspection, source, requests} and prints both schemas in a normal form and a verdict for each request.
JUDGE = """
const g = require('graphql'), input = JSON.parse(require('fs').readFileSync(0, 'utf8'));
const strict = {allowEmptySelectionSets: false};  // Version 17.2 accepts `{}` by default.
const schema = g.buildClientSchema(input.introspection);
const normal = each => g.printSchema(g.lexicographicSortSchema(each));
function verdict([source, variableValues]) {
  let document;
  try { document = g.parse(source, strict); } catch (error) { return 'GRAPHQL_PARSE_FAILED'; }
  if (g.validate(schema, document).length > 0) return 'GRAPHQL_VALIDATION_FAILED';
  // Only a request error, such as a bad variable, leaves the result without data.
  return 'data' in g.executeSync({schema, document, variableValues}) ? 'valid' : 'GRAPHQL_VALIDATION_FAILED';
}
console.log(JSON.stringify({problems: g.validateSchema(schema), served: normal(schema),
                            written: normal(g.buildSchema(input.source)), verdicts: input.requests.map(verdict)}));
"""
INTROSPECTION = """console.log(require('graphql').getIntrospectionQuery(
  {specifiedByUrl: true, directiveIsRepeatable: true, schemaDescription: true,
   inputValueDeprecation: true, oneOf: true}))"""

DOCUMENTS = (
    r'''
{__typename}
query {__typename}
query query {query: __typename, on: __typename, fragment: __typename, true: __typename,,}
query Q() {__typename}
query{}
{__typename
{__typename}}
{__typename} # }
queryX {__typename}
{a:}
{a: b: __typename}
{1a: __typename}
{é}
{.. on Query {__typename}}
{... on Query {__typename}}
{...on Query{...{__typename}}}
{... on {__typename}}
{...once} fragment once on Query {__typename}
{...on} fragment on on Query {__typename}
{...F} fragment F {__typename}
{__typename} {__typename}
{__typename} query A {__typename}
query A {__typename} query A {__typename}
fragment F on Query {__typename}
{__typename} fragment F on Query {__typename}
{...F} fragment F on Query {__typename} fragment F on Query {__typename}
{...F}
{...F} fragment F on Query {...F}
{...F} fragment F on Query {...G} fragment G on Query {...F}
{...F ...G} fragment F on Query {...H} fragment G on Query {...H} fragment H on Query {__typename}
{__typename} fragment F on Query {...G} fragment G on Query {...F}
{...F} fragment F on Missing {__typename}
{...F} fragment F on String {__typename}
{...F} fragment F on Filter {__typename}
{...F} fragment F on PageInfo {__typename}
{... on PageInfo {__typename}}
{Missing}
{Catalog}
{Catalog {Size {x}}}
{Catalog {__typename __schema {description}}}
{__type(name: "Missing") {name} __schema {mutationType {name}}}
{__type {name}}
{a: Catalog {Size} a: Catalog {TagCount}}
{Catalog {a: Size a: TagCount}}
{Catalog {a: Size} Catalog {a: TagCount}}
{Catalog {a: Size ...F}} fragment F on CatalogSummary {a: TagCount @skip(if: true)}
{Image(image: "a:b") {Tag} Image(image: "a:c") {Tag}}
{Image(image: "a:b") {Tag} Image(image: "a:b") {Size}}
{StarredRepos(requestedPage:{limit:1,offset:2}){__typename} StarredRepos(requestedPage:{offset:2,limit:1}){__typename}}
{StarredRepos {__typename} StarredRepos(requestedPage: null) {__typename}}
{Image {Tag}}
{Image() {Tag}}
{Image(image: null) {Tag}}
{Image(image: "a", image: "a") {Tag}}
{Image(image: "a", other: 1) {Tag}}
{Image(image: 1) {Tag}}
{Image(image: a) {Tag}}
{Image(image: ["a"]) {Tag}}
{Image(image: 'a') {Tag}}
{Image(image: "") {Tag}}
{Image(image: "a) {Tag}}
{Image(image: "\q") {Tag}}
{Image(image: "\u12") {Tag}}
{Image(image: "\uD83D") {Tag}}
{Image(image: "\uDE00\uD83D") {Tag}}
{Image(image: "\uD83D\uDE00 \/ 😀") {Tag}}
{Image(image: """a "b" \""" \q""") {Tag}}
{Image(image: """""") {Tag}}
{Image(image: """a) {Tag}}
{StarredRepos(requestedPage: {limit: -0, offset: 2147483647, sortBy: STARS}) {__typename}}
{StarredRepos(requestedPage: {limit: 2147483648}) {__typename}}
{StarredRepos(requestedPage: {limit: 01}) {__typename}}
{StarredRepos(requestedPage: {limit: 1.}) {__typename}}
{StarredRepos(requestedPage: {limit: 1e}) {__typename}}
{StarredRepos(requestedPage: {limit: 1offset: 2}) {__typename}}
{StarredRepos(requestedPage: {limit: 1.0}) {__typename}}
{StarredRepos(requestedPage: {limit: -1E+3}) {__typename}}
{StarredRepos(requestedPage: {limit: "1"}) {__typename}}
{StarredRepos(requestedPage: {limit: 1, limit: 1}) {__typename}}
{StarredRepos(requestedPage: {Limit: 1}) {__typename}}
{StarredRepos(requestedPage: {sortBy: "STARS"}) {__typename}}
{StarredRepos(requestedPage: {sortBy: stars}) {__typename}}
{StarredRepos(requestedPage: [{}]) {__typename}}
{GlobalSearch(query: "", filter: {Os: "linux", Arch: [null], HasToBeSigned: null}) {__typename}}
{GlobalSearch(query: "", filter: {Os: [["linux"]]}) {__typename}}
{GlobalSearch(query: "", filter: {HasToBeSigned: 1}) {__typename}}
{Referrers(repo: "a", digest: "b", type: [null]) {Size}}
{CVEDiffListForImages(minuend: {Repo: "a", Tag: "b"}, subtrahend: {Repo: "a"}) {__typename}}
{__typename @skip(if: true) @include(if: false)}
{__typename @skip}
{__typename @skip(if: "true")}
{__typename @skip(if: true) @skip(if: true)}
{__typename @missing}
query @skip(if: true) {__typename}
{...F} fragment F on Query @skip(if: true) {__typename}
query($a: Boolean = true @skip(if: true)) {__typename @skip(if: $a)}
query($a: Boolean = true) {__typename @skip(if: $a)}
query($a: Boolean = null) {__typename @skip(if: $a)}
query($a: Boolean = 1) {__typename @skip(if: $a)}
query($a: Boolean) {__typename @skip(if: $a)}
query($a: Boolean!) {__typename @skip(if: $a)}
query($a: Boolean!! = true) {__typename @skip(if: $a)}
query($a: Boolean = true, $a: Boolean = true) {__typename @skip(if: $a)}
query($a: Boolean = true) {__typename}
{__typename @skip(if: $a)}
query($a: Boolean = true) {...F} fragment F on Query {__typename @skip(if: $a)}
query {...F} fragment F on Query {__typename @skip(if: $a)}
query($a: Missing) {StarredRepos(requestedPage: $a) {__typename}}
query($a: PageInfo) {StarredRepos(requestedPage: $a) {__typename}}
query($a: Int) {StarredRepos(requestedPage: {limit: $a}) {__typename}}
query($a: [Int]) {StarredRepos(requestedPage: {limit: $a}) {__typename}}
query($a: String) {Referrers(repo: "a", digest: "b", type: $a) {Size}}
query($a: String) {Referrers(repo: "a", digest: "b", type: [$a]) {Size}}
query($a: [String]) {Referrers(repo: "a", digest: "b", type: $a) {Size}}
query($a: [String!]! = "x") {Referrers(repo: "a", digest: "b", type: $a) {Size}}
query($a: [String!]) {GlobalSearch(query: "", filter: {Os: $a}) {__typename}}
'''.strip().splitlines()
    + ['', '\ufeff{__typename}\r\n', '{Image(image: "a\nb") {Tag}}', '{__typename\x00}']
)
WITH_VARIABLES = (
    'query($q: String! = "", $f: Filter, $p: PageInput) {GlobalSearch(query: $q, '
    'filter: $f, requestedPage: $p) {__typename}}'
)
VARIABLES = [
    {},
    {'unused': 1},
    {'q': None},
    {'q': 1},
    {'q': ['a']},
    {'f': None},
    {'f': []},
    {'f': {'Os': 'linux'}},
    {'f': {'Os': [None, 1]}},
    {'f': {'os': []}},
    {'f': {'IsStarred': 'true'}},
    {'p': {'limit': 2.0}},
    {'p': {'limit': 2.5}},
    {'p': {'limit': 2**31}},
    {'p': {'limit': '2'}},
    {'p': {'sortBy': 'STARS'}},
    {'p': {'sortBy': 'NONE'}},
    {'p': {'sortBy': 1}},
]


class Reference(hansa_testing.TestCase):
    def test_schema_and_verdicts_match_those_of_graphql_js(self):
        if not shutil.which('node') or not (PACKAGES / 'node_modules/graphql').is_dir():
            hansa_testing.missing_tool('graphql-js is not installed; run ./dev test')
        server = self.server(config=search_catalog.ENABLED)
        requests = [(document, {}) for document in DOCUMENTS] + [(WITH_VARIABLES, values) for values in VARIABLES]
        question = {
            'introspection': search_catalog.post(
                server, hansa_testing.run('node', '-e', INTROSPECTION, cwd=PACKAGES).stdout
            ).json['data'],
            'source': (hansa_testing.ROOT / 'src/extensions/search/api/schema.graphql').read_text(),
            'requests': requests,
        }
        judged = json.loads(hansa_testing.run('node', '-e', JUDGE, cwd=PACKAGES, stdin=json.dumps(question)).stdout)
        self.assertEqual(judged['problems'], [])
        self.assertEqual(judged['served'], judged['written'])
        self.assertEqual(len(set(judged['verdicts'])), 3)
        differences = []
        for request, expected in zip(requests, judged['verdicts'], strict=True):
            answer = search_catalog.post(server, *request)
            verdict = 'valid' if answer.status == 200 else answer.json['errors'][0]['extensions']['code']
            if verdict != expected:
                differences.append((request, expected, answer.json))
        self.assertEqual(differences, [])
