#include "tests/simulated/cache_nodes/fleet.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/rendezvous.h"
#include "sim/ports/http_client.h"
#include "tests/simulated/three_sites/seeds.h"

namespace hansa::cache_nodes {
namespace {

using three_sites::Trace;
using three_sites::Violation;

constexpr const char* store_config = R"({
    "storage": {"rootDirectory": "/nonexistent", "gc": false}, "http": {"address": "127.0.0.1", "port": "5000"}})";
constexpr const char* cache_directory = "/cache";
constexpr io::Duration max_pull_time = std::chrono::minutes(15);

std::string address_of(std::size_t number) {
  return fmt::format("10.0.0.{}:5000", number + 1);
}

http::ClientRequest request_for(const Blob& blob, const Part& part) {
  http::ClientRequest request;
  request.target = "/v2/" + part.repository + "/blobs/" + blob.digest.text();
  if (part.offset == 0 && !part.length) return request;
  const std::string last = part.length && part.names_end ? std::to_string(part.offset + *part.length - 1) : "";
  request.headers.add("Range", fmt::format("bytes={}-{}", part.offset, last));
  return request;
}

// The offset is in the call of a chain, in the query for a store node, or in the range of a client.
std::uint64_t offset_of(const http::ClientRequest& request) {
  if (const auto call = request.headers.get(cache::chain_header)) {
    return cache::decode_chain_call(*call).value().request.offset.value();
  }
  const std::string text(request.headers.get("Range").value_or(request.target));
  return text.contains('=') ? std::stoull(text.substr(text.find('=') + 1)) : 0;
}

io::Task<Result<void>> compare_body(io::ByteSource& body, std::string_view wanted, Pull& pull) {
  std::string piece(64 * KiB, '\0');
  while (pull.received < wanted.size()) {
    const auto space = std::span(piece).first(std::min(piece.size(), wanted.size() - pull.received));
    HANSA_CO_TRY(const std::size_t count, co_await body.read(std::as_writable_bytes(space)));
    if (count == 0) co_return make_error(ErrorCode::invalid, "the response is shorter than the range");
    if (std::string_view(piece).substr(0, count) != wanted.substr(pull.received, count)) pull.has_wrong_bytes = true;
    pull.received += count;
  }
  co_return {};
}

}  // namespace

// ---- Machine ----------------------------------------------------------------------------------------------------

Machine::Process::Process(Machine& machine)
    : log(machine.world_, machine.clock_, three_sites::wanted_trace() != Trace::none, machine.host.name),
      endpoint(machine.network_, machine.host, machine.executor_),
      node({{machine.disk, machine.clock_, machine.random_, log},
            machine.executor_,
            endpoint,
            endpoint,
            access_log,
            traffic},
           machine.options_) {}

Machine::Machine(sim::World& world, Network& network, const std::string& name, const std::string& address,
                 cache::CacheNode::Options options)
    : host(world, name, address), disk(world, name), world_(world), network_(network), options_(std::move(options)) {}

void Machine::start() {
  process_ = std::make_unique<Process>(*this);
  const auto started = sim::run(world_, executor_, process_->node.start());
  if (!started) throw Violation("scenario: " + started.error().message);
  process_->endpoint.listen(std::bind_front(&cache::CacheNode::handle, &process_->node));
}

void Machine::stop() {
  sim::run(world_, executor_, process_->node.leave());
  kill();
}

// The remaining tasks reach neither the network nor the disk.
void Machine::kill(sim::Loss loss) {
  process_->endpoint.disconnect();
  disk.stop(loss);
  sim::run(world_, executor_, process_->endpoint.close());
  sim::run(world_, executor_, process_->node.stop());
  process_.reset();
  disk.start();
}

void Machine::limit(std::uint64_t bytes_per_second) {
  host.out.limit(bytes_per_second);
  host.in.limit(bytes_per_second);
}

std::uint64_t Machine::metric(const std::string& series) {
  const std::string text = process_->node.metrics().render();
  const std::string start = "\nhansa_cache_node_" + series + " ";
  if (!text.contains(start)) throw Violation("scenario: there is no series " + series);
  return static_cast<std::uint64_t>(std::stod(text.substr(text.find(start) + start.size())));
}

std::vector<std::string> Machine::files() {
  const std::string directory = std::string(cache_directory) + "/blobs";
  std::vector<std::string> paths;
  for (const auto& entry : disk.list(directory).value_or(std::vector<io::DirectoryEntry>())) {
    if (blob::CacheEntry::parse(entry.name)) paths.push_back(directory + "/" + entry.name);
  }
  return paths;
}

bool Machine::has(const Blob& blob) {
  return std::ranges::any_of(files(), [&](const std::string& path) { return path.ends_with(blob.digest.hex()); });
}

// ---- Fleet ------------------------------------------------------------------------------------------------------

Fleet::Fleet(std::uint64_t seed)
    : world({.seed = seed, .order = sim::Order::between_executors}),
      store_(
          world, "store", store_config, [] { return std::make_unique<sim::ScriptedHttpClient>(); },
          three_sites::wanted_trace() == Trace::messages) {
  start_store();
}

Fleet::~Fleet() {
  sim::run(world, client_executor_, clients_.close());
  for (auto& [name, machine] : machines) {
    if (machine.is_running()) machine.kill();
  }
  if (store_endpoint_) kill_store();
}

void Fleet::start_store() {
  if (!store_.is_running()) store_.start();
  store_endpoint_ = std::make_unique<Endpoint>(network, store_host, store_.executor());
  store_endpoint_->listen(store_.handler());
}

void Fleet::kill_store() {
  store_endpoint_->disconnect();
  sim::run(world, store_.executor(), store_endpoint_->close());
  store_endpoint_.reset();
  store_.power_off();
}

Json Fleet::admin(const std::string& method, const std::string& path, const Json& body) {
  const three_sites::Reply reply = store_.call({method,
                                                "/v2/_hansa/" + path,
                                                body.is_null() ? "" : format_json(body),
                                                {{"Content-Type", "application/json"}},
                                                true});
  if (!reply.ok()) throw Violation(fmt::format("scenario: {} {} -> {} {}", method, path, reply.status, reply.body));
  return reply.json();
}

Json Fleet::status() {
  return admin("GET", "cluster");
}

void Fleet::revoke(const std::string& site) {
  admin("DELETE", "admin/cache-credentials?id=" + json_string(credentials_.at(site), "id"));
}

// A repeated block is much cheaper than random bytes. Its length is a prime, so a misplaced piece does not match.
const Blob& Fleet::push(std::uint64_t size) {
  std::string block(65'521, '\0');
  contents_.fill(std::as_writable_bytes(std::span(block)));
  std::string content;
  while (content.size() < size) content.append(block, 0, size - content.size());
  const auto digest = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(content));
  const three_sites::Reply reply = store_.call({"POST",
                                                "/v2/app/blobs/uploads/?digest=" + digest.text(),
                                                content,
                                                {{"Content-Type", "application/octet-stream"}},
                                                true});
  if (!reply.ok()) throw Violation("scenario: a push failed: " + reply.body);
  return blobs_.emplace_back(std::move(content), digest);
}

Machine& Fleet::add(const std::string& name, const NodeOptions& options) {
  return add_at(name, address_of(machines.size()), options);
}

Machine& Fleet::add_at(const std::string& name, const std::string& address, const NodeOptions& options) {
  Json& credential = credentials_[options.site];
  if (credential.is_null()) {
    credential = admin("POST", "local/cache-credentials",
                       {{"site", options.site}, {"urls", Json::array({"http://" + store_host.address})}});
  }
  cache::CacheNode::Options node;
  node.join = cache::parse_join_url(json_string(credential, "join")).value();
  node.self = cache::parse_server(options.url.empty() ? "http://" + address : options.url).value();
  node.directory = cache_directory;
  node.cache.max_bytes = options.cache_size;
  Machine& machine = machines.try_emplace(name, world, network, name, address, std::move(node)).first->second;
  machine.start();
  return machine;
}

void Fleet::add_site(std::size_t count, const Blob& blob, const NodeOptions& options) {
  std::vector<std::string> addresses;
  while (addresses.size() < count) addresses.push_back(address_of(machines.size() + addresses.size()));
  addresses = rendezvous::ranked(addresses, blob.digest.text(), [](const std::string& one) { return "http://" + one; });
  for (char name = 'a'; const std::string& address : addresses) add_at(std::string(1, name++), address, options);
  await_sites();
}

Machine& Fleet::owner_of(const Blob& blob) {
  std::vector<Machine*> all;
  for (auto& [name, machine] : machines) all.push_back(&machine);
  return *rendezvous::ranked(all, blob.digest.text(), &Machine::url).front();
}

void Fleet::limit_links(std::uint64_t bytes_per_second) {
  store_host.out.limit(bytes_per_second);
  for (auto& [name, machine] : machines) machine.limit(bytes_per_second);
}

io::Task<void> Fleet::run_pull(Host& host, const Blob& blob, Part part, Pull& pull) {
  const io::Duration began = world.now();
  Endpoint endpoint(network, host, client_executor_);
  const auto response = co_await endpoint.send(host.address, request_for(blob, part));
  if (response) pull.status = response->status;
  if (pull.status / 100 == 2) {
    if (pull.status == 200) part = {};  // The node may ignore the range.
    const auto wanted = std::string_view(blob.content).substr(part.offset, part.length.value_or(std::string::npos));
    const auto compared = co_await compare_body(*response->body, wanted, pull);
    pull.is_complete = compared.has_value();
  }
  pull.took = world.now() - began;
}

const Pull& Fleet::begin_pull(Machine& machine, const Blob& blob, Part part) {
  Pull& pull = pulls.emplace_back(Pull{.node = machine.host.name});
  clients_.spawn("pull", run_pull(machine.host, blob, part, pull));
  return pull;
}

// A node stores a blob a moment after its client has the last byte.
void Fleet::finish_pulls() {
  if (!world.run_until([this] { return clients_.running() == 0; }, max_pull_time)) {
    throw Violation("progress: a pull neither finishes nor fails");
  }
  world.run_for(std::chrono::milliseconds(50));
}

const Pull& Fleet::pull(Machine& machine, const Blob& blob, Part part) {
  const Pull& begun = begin_pull(machine, blob, part);
  finish_pulls();
  return begun;
}

std::vector<Transfer> Fleet::transfers() const {
  std::vector<Transfer> all;
  for (const Stream& one : network.streams())
    all.push_back({one.from, one.to, offset_of(one.request), one.sent, one.read});
  return all;
}

std::vector<std::string> Fleet::routes() const {
  std::vector<std::string> all;
  for (const Stream& one : network.streams()) all.push_back(one.from + ">" + one.to);
  return all;
}

std::uint64_t Fleet::sent_by(const std::string& name) const {
  std::uint64_t bytes = 0;
  for (const Stream& one : network.streams()) bytes += one.from == name ? one.sent : 0;
  return bytes;
}

}  // namespace hansa::cache_nodes
