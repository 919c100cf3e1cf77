#include "tests/simulated/three_sites/site.h"

#include <ranges>

#include "app/testing/all_extensions_installed.h"
#include "base/io/wakeup.h"
#include "extensions/backup/back_up.h"
#include "extensions/backup/restore.h"
#include "extensions/migrate/importer/distribution.h"
#include "extensions/migrate/importer/import.h"
#include "host/api/admin/first_loop.h"
#include "host/api/api.h"
#include "host/api/distribution/distribution.h"
#include "host/server/main_thread.h"
#include "host/server/node_options.h"
#include "net/http/protocol/text.h"
#include "registry/auth/chain.h"
#include "sim/ports/disk_tree.h"

namespace hansa::three_sites {
namespace {

constexpr std::size_t max_facts = 10'000;

template <class T>
T required(Result<T> result) {
  if (!result) throw Violation("scenario: " + result.error().message);
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

http::Request parse_request(const Request& request) {
  using enum http::Method;
  http::Request parsed;
  for (const http::Method method : {get, head, post, put, patch, del}) {
    if (to_string(method) == request.method) parsed.method = method;
  }
  parsed.target = request.target;
  parsed.segments = http::split_path(parsed.path()).value();
  if (request.target.contains('?')) parsed.query = http::Query::parse(request.target.substr(parsed.path().size() + 1));
  for (const auto& [name, value] : request.headers) parsed.headers.add(name, value);
  parsed.content_length = request.body.size();
  parsed.connection.client = "192.0.2.1";
  parsed.connection.tls = true;
  return parsed;
}

io::Task<Result<Reply>> read_reply(http::Response response) {
  Reply reply{response.status, response.headers.fields(), ""};
  if (const auto* text = std::get_if<std::string>(&response.body)) reply.body = *text;
  if (const auto* text = std::get_if<io::SharedBytes>(&response.body)) reply.body = **text;
  if (const auto* stream = std::get_if<http::StreamBody>(&response.body)) {
    HANSA_CO_TRY(reply.body, co_await io::read_to_end(stream->source, MiB));
  }
  reply.headers.emplace_back("Content-Length", std::to_string(response.head_length.value_or(reply.body.size())));
  co_return reply;
}

// The server goes on with a request whose client has given up, so both own it.
struct RunningCall {
  Request request;
  std::optional<Result<Reply>> reply;
  io::Wakeup answered;
};

}  // namespace

Json Reply::lines(const char* kind) const {
  Json values = Json::array();
  for (const std::string_view text : strings::split(body, '\n')) {
    if (const Json line = parse_json(text); line.contains(kind)) values.push_back(line[kind]);
  }
  return values;
}

// One run of the process.
class Site::Server {
 public:
  Server(const server::SystemPorts& ports, std::unique_ptr<node::Node> started)
      : node_(std::move(started)),
        logins_(ports.clock, ports.random, ports.log, auth::Audit(nullptr), auth::AuthSettings()),
        host_{ports, auth::Audit(nullptr), *node_, logins_, [](std::string) {}, [] { return false; }} {}

  ~Server() {
    for (io::TaskScope* scope : {&requests_, &first_loop_.handlers, &first_loop_.operations}) {
      server::close_and_wait(scope->executor(), *scope);
    }
    for (const auto& extension : extensions_ | std::views::reverse) extension->stop();
    io::asio::run_and_wait(requests_.executor(), node_->stop());
    local_ = network_ = nullptr;
    while (!extensions_.empty()) extensions_.pop_back();
  }

  void start(const config::Config& config) {
    for (const server::ExtensionType* type : server::extension_types()) {
      if (type->make != nullptr) extensions_.push_back(type->make(host_));
    }
    auth::AuthSettings settings;
    settings.realm = config.http.realm;
    settings.policy = config.http.policy;
    for (const auto& extension : extensions_) required(extension->prepare_logins(config, settings));
    logins_.replace(std::move(settings));
    for (const auto& extension : extensions_) extension->commit_logins();
    for (const auto& extension : extensions_) required(extension->start(config, endpoints_));
    api::Services services{*endpoints_.registry, logins_, metrics_, host_.log, host_.clock, {}, {}, {}, {},
                           endpoints_.status};
    services.first_loop = &first_loop_;
    services.catalog = &node_->catalog();
    local_ = api::make_local_handler(services, endpoints_.routes);
    network_ = api::make_handler(std::move(services), std::move(endpoints_.routes));
    for (const auto& filter : endpoints_.filters) network_ = filter(std::move(network_));
  }

  node::Node& node() { return *node_; }
  const http::Handler& handler() const { return network_; }
  void accept(std::shared_ptr<RunningCall> call) { requests_.spawn("request", serve(std::move(call))); }

 private:
  io::Task<void> serve(std::shared_ptr<RunningCall> call) {
    http::Request request = parse_request(call->request);
    io::MemorySource body(as_bytes(call->request.body));
    request.body = &body;
    http::Handler& handler = call->request.is_local ? local_ : network_;
    http::Response response = co_await handler(request);
    call->reply = co_await read_reply(std::move(response));
    call->answered.notify();
  }

  std::unique_ptr<node::Node> node_;
  auth::Chain logins_;
  server::Host host_;
  metrics::ServerMetrics metrics_{{.version = "test", .spec_version = "1.1.1", .commit = ""}};
  server::Endpoints endpoints_{metrics_.registry(), &node_->registry(),
                               std::bind_front(&node::Node::cluster_status, node_.get()), api::distribution::routes()};
  std::vector<std::unique_ptr<server::Extension>> extensions_;
  api::FirstLoop first_loop_{host_.loops.executor(0)};
  io::TaskScope requests_{host_.loops.executor(0)};
  http::Handler local_;
  http::Handler network_;
};

struct Site::Backups final : backup::ProgressMeter {
  Backups(sim::World& world, io::Random& random)
      : disk(world, "backups"), storage(backup::make_directory_storage(disk, random, "/backups")) {}
  void begin(std::string, std::uint64_t) override {}
  void advance(std::uint64_t) override {}

  sim::SimDisk disk;
  std::unique_ptr<backup::Storage> storage;
  backup::Destination destination{*storage};
  std::unique_ptr<sim::SimTree> copy_of_disk;
};

Site::Site(sim::World& world, std::string name, const std::string& config, MakeClient make_client, bool trace)
    : world_(world),
      name_(std::move(name)),
      config_(required(config::parse("config.json", config))),
      log_(world, clock_, trace, name_),
      loops_(io::asio::Simulation{executor_, std::move(make_client)}),
      backups_(std::make_unique<Backups>(world, random_)) {
  power_off();
  start();
}

Site::~Site() = default;

template <class T>
T Site::run(io::Task<Result<T>> task) {
  return required(sim::run(world_, executor_, std::move(task)));
}

std::unique_ptr<node::Node> Site::start_node(bool restoring) {
  disk_.start();
  node::Options options = required(server::node_options(config_, restoring ? nullptr : &ports_));
  options.own_metadata_thread = false;
  options.reserve = node::Options().reserve;
  options.displaced = node::Options().displaced;
  options.restoring = restoring;
  options.check_health = !restoring;  // As in a real server. It includes the journal of pulls.
  const node::Ports ports{.disk = disk_, .clock = clock_, .random = random_, .executor = executor_, .log = log_};
  return run(node::Node::start(ports, std::move(options)));
}

void Site::start() {
  auto started = std::make_unique<Server>(ports_, start_node(false));
  started->start(config_);
  server_ = std::move(started);
}

void Site::power_off() {
  disk_.stop(sim::Loss::unsynced);
  server_.reset();
  seen_revision_.reset();
}

void Site::set_config(const std::string& config) {
  config_ = required(config::parse("config.json", config));
}

catalog::Catalog& Site::catalog() {
  return server_->node().catalog();
}

void Site::replace_disk() {
  disk_.roll_back(nullptr);
}

void Site::roll_back_disk() {
  disk_.roll_back(std::move(backups_->copy_of_disk));
}

sites::Pairing Site::pairing() {
  return required(server_->node().catalog().read(sites::read_pairing)).value_or(sites::Pairing());
}

Facts Site::images(const std::string& prefix) {
  auto view = required(server_->node().catalog().snapshot());
  Facts facts;
  for (const meta::KeyValue& manifest : required(view.range("manifest/" + prefix, "", max_facts))) {
    facts.insert(manifest.key);
    const catalog::KeyParts parts = catalog::split_key(manifest.key);
    const auto name = required(oci::RepositoryName::parse(parts.repository));
    const auto digest = required(oci::Digest::parse(parts.rest));
    for (const oci::Tag& tag : required(view.tags_of(name, digest, max_facts)))
      facts.insert(catalog::keys::tag(name, tag) + " " + digest.text());
  }
  return facts;
}

Facts Site::access() {
  auto view = required(server_->node().catalog().snapshot());
  Facts facts;
  for (const char* prefix :
       {"namespace/", "namespace-open/", "account/local-user/", "account/user/", "account/robot/"}) {
    for (const meta::KeyValue& stored : required(view.range(prefix, "", max_facts))) {
      Json value = parse_json(stored.value);
      value.erase("op");
      facts.insert(stored.key + " " + format_json(value));
    }
  }
  return facts;
}

ExportedImages Site::export_unsent(std::vector<sites::Difference> differences) {
  const std::string directory = "/unsent-" + random_.hex(sites::random_id_bytes);
  const auto source = backup::make_node_source(server_->node(), disk_, random_, config_.storage.root);
  ExportedImages images;
  images.fingerprint =
      run(sites::export_unsent({*source, backups_->disk, random_, *backups_}, directory, std::move(differences)))
          .fingerprint;
  const auto storage = backup::make_directory_storage(backups_->disk, random_, directory);
  const auto read_into = [&](ExportedImages& out, const std::string& prefix) {
    run(storage->list(prefix, [&](std::vector<std::string> keys) -> io::Task<Result<void>> {
      for (const std::string& key : keys) {
        HANSA_CO_TRY(out.files[key.substr(prefix.size())], co_await backup::read_text(*storage, key, MiB));
      }
      co_return {};
    }));
  };
  read_into(images, "images/");
  for (const char* prefix : {"conflicts/", "quarantine/"}) {
    ExportedImages withheld;
    read_into(withheld, prefix);
    images.conflicts.merge(withheld.facts());
  }
  return images;
}

std::vector<std::string> Site::import_images(ExportedImages& images) {
  node::Node& node = server_->node();
  const auto destination = importer::make_local_destination(node.registry(), node.catalog(), importer::Transfer::copy);
  importer::ImportProgress progress;
  if (!images.files.empty() && images.files.begin()->first.starts_with("docker/registry/")) {
    return run(importer::import_distribution({images, *destination, progress, log_}, {})).problems;
  }
  const importer::ImportOptions options{.source = images.location(""), .may_be_empty = true};
  return required(importer::import_layouts({images, *destination, progress, log_}, executor_, options)).problems;
}

void Site::begin(Request request) {
  const auto running = std::make_shared<RunningCall>();
  running->request = std::move(request);
  server_->accept(running);
}

http::Handler Site::handler() const {
  return server_->handler();
}

bool Site::take_change() {
  const meta::Revision now = required(server_->node().catalog().snapshot()).revision();
  return std::exchange(seen_revision_, now) != now;
}

io::Task<Result<Reply>> Site::receive(Request request) {
  if (!server_) co_return make_error(ErrorCode::unavailable, name_ + " is stopped");
  const auto running = std::make_shared<RunningCall>();
  running->request = std::move(request);
  server_->accept(running);
  if (!co_await running->answered.wait()) co_return make_error(ErrorCode::cancelled, "the request was cancelled");
  if (!server_) co_return make_error(ErrorCode::disconnected, name_ + " has stopped");
  co_return *std::move(running->reply);
}

Reply Site::call(Request request) {
  return run(receive(std::move(request)));
}

// An undo needs the lock of the collections, and finds no image in this repository.
bool Site::is_collecting() {
  const auto undone =
      sim::run(world_, executor_,
               server_->node().undo_collection(oci::RepositoryName::parse("none").value(), [](const std::string&) {}));
  return !undone && undone.error().code == ErrorCode::conflict;
}

void Site::collect() {
  while (is_collecting()) world_.run_for(std::chrono::milliseconds(250));
  run(server_->node().collect());
}

void Site::back_up() {
  backups_->copy_of_disk = disk_.image();
  const auto source = backup::make_node_source(server_->node(), disk_, random_, config_.storage.root);
  run(backup::back_up({*source, backups_->destination, clock_, random_, *backups_}));
}

void Site::restore_backup() {
  backup::Destination& from = backups_->destination;
  const auto verified = run(backup::verify(from, run(from.read_generation(std::nullopt)), *backups_));
  auto empty = start_node(true);
  const auto restored = sim::run(world_, executor_,
                                 backup::restore({*empty, random_, *backups_}, from, verified,
                                                 backup::AfterRestore::serve, backup::Credentials::keep));
  sim::run(world_, executor_, empty->stop());
  empty.reset();
  required(restored);
  power_off();
}

}  // namespace hansa::three_sites
