#include "app/application.h"

#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <functional>
#include <ranges>
#include <tuple>

#include "app/node_numbers.h"
#include "base/io/asio/posix_disk.h"
#include "base/io/asio/scheduling.h"
#include "base/metrics/download_metrics.h"
#include "base/version.h"
#include "cluster/status/readiness.h"
#include "host/admin/node_routes.h"
#include "host/admin/operations.h"
#include "host/admin/read_only_routes.h"
#include "host/api/admin/serve.h"
#include "host/api/distribution/distribution.h"
#include "host/bootstrap/bucket_bootstrap.h"
#include "host/bootstrap/cluster_bootstrap.h"
#include "host/config/units.h"
#include "host/node/reserve.h"
#include "host/node/space_advice.h"
#include "host/server/blob_directories.h"
#include "host/server/data_directory.h"
#include "host/server/heap_trimmer.h"
#include "host/server/main_thread.h"
#include "host/server/node_options.h"
#include "net/http/transport/send_queue.h"

namespace hansa::server {
namespace {

using namespace std::chrono_literals;

constexpr io::Duration settle_time = 150ms;  // Delay between the first file change and the reload.
constexpr io::Duration poll_interval = 1s;   // Interval of polling for changes that inotify does not report.
// How long a stateless node waits for its uploads after the stop delay. Kubernetes kills it after 30 s by default.
constexpr io::Duration max_upload_wait = 15s;

// Converts a duration to a timeout for poll().
int milliseconds_of(io::Duration rest) {
  return static_cast<int>(std::max(std::chrono::ceil<std::chrono::milliseconds>(rest), 0ms).count());
}

template <class Answer>
api::Reply<Answer> answer_with(const Answer& constant) {
  co_return constant;
}

// The node is starting, or its peers have their own port.
io::Task<http::Response> refuse_peer_request() {
  http::Response response;
  response.status = 404;
  co_return response;
}

// A node that cannot read its view keeps the last value.
void export_read_only_switch(catalog::Catalog& catalog, metrics::Registry& registry) {
  const auto gauge = registry.gauge("hansa_read_only", "1 while the read-only switch is on, otherwise 0");
  if (const auto mode = catalog.mode().current()) gauge.set(mode->read_only ? 1 : 0);
}

}  // namespace

Application::Application(config::Config config, io::Clock& clock, ServerLog& log, std::string join, bool anonymous)
    : config_(std::move(config)),
      directory_(node_directory(config_)),
      clock_(clock),
      log_(log),
      join_(std::move(join)),
      anonymous_(anonymous),
      startup_(clock) {}

Application::~Application() {
  stop();
}

Result<void> Application::start() {
  config_report_.log_warnings(config_);
  HANSA_TRY(inherited_socket_, activated_socket(config_.http.port, log_));
  if (!config_.audit_output.empty()) {
    HANSA_TRY(audit_, ServerLog::open(clock_, {.level = LogLevel::info, .file = config_.audit_output, .text = false}));
  }
  log_watch_.emplace(log_, audit_.get());
  if (audit_) audit_limit_.emplace(clock_, *audit_);
  metrics_ = std::make_unique<metrics::ServerMetrics>(metrics::BuildInfo{
      .version = std::string(program_version), .spec_version = std::string(config::spec_version), .commit = ""});
  watch_ = FileWatch::open();
  if (watch_->descriptor() < 0) {
    log_.warn("failed to start inotify; polling for changed files instead (raise fs.inotify.max_user_instances)");
  }
  watch_files();  // Watch the files before reading them, because startup may take long.
  random_ = io::asio::real_random();
  disk_ = io::asio::posix_disk();
  const auto member = bootstrap::is_member(*disk_, config_, join_);
  const bool has_peers = config_.storage.bucket || (member && *member);
  limits_ = find_limits(config_.http.limits, has_peers, log_);
  if (const auto& path = config_.http.auth.htpasswd; !path.empty())
    HANSA_RETURN_IF_ERROR(read_htpasswd(path));  // Fail early.
  loops_ = std::make_unique<io::asio::EventLoops>();
  if (has_peers) loops_->start_control_loop();
  const SystemPorts ports{*disk_, clock_, *random_, *loops_, log_};
  HANSA_TRY(node_options_, node_options(config_, &ports));
  HANSA_RETURN_IF_ERROR(check_data_directory(config_));
  if (!config_.storage.bucket) HANSA_RETURN_IF_ERROR(check_blob_directories(directory_));
  HANSA_RETURN_IF_ERROR(answer_during_startup());
  HANSA_RETURN_IF_ERROR(start_node());
  HANSA_RETURN_IF_ERROR(start_extensions());
  ensure_admin_socket();
  serve_api();
  return {};
}

Result<void> Application::start_extensions() {
  const auth::Audit audit(audit_.get(), audit_limit_ ? &*audit_limit_ : nullptr);
  logins_.emplace(clock_, *random_, log_, audit, auth::AuthSettings());
  protection_.emplace(config_.http, inherited_socket_, *logins_, log_);
  host_.emplace(SystemPorts{*disk_, clock_, *random_, *loops_, log_}, audit, *node_, *logins_,
                std::bind_front(&api::Startup::set_activity, &startup_), [this] { return should_abort_start(); });
  for (const ExtensionType* type : extension_types()) {
    if (type->make != nullptr) extensions_.emplace_back(type, type->make(*host_));
  }
  HANSA_RETURN_IF_ERROR(configure_logins());
  metrics_->set_source([this] { return numbers(); });
  add_process_metrics(metrics_->registry());
  metrics_->registry().before_scrape([this] { log_watch_->export_metrics(metrics_->registry()); });
  metrics_->registry().before_scrape([this] { export_jobs(node_->catalog(), metrics_->registry()); });
  const auto suppressed =
      metrics_->registry().counter("hansa_audit_suppressed_lines_total",
                                   "Lines of refused requests that the audit log omitted because of their rate");
  if (audit_limit_) {
    metrics_->registry().before_scrape(
        [this, suppressed] { suppressed.advance_to(static_cast<double>(audit_limit_->suppressed())); });
  }
  metrics_->registry().before_scrape([this] { metrics::export_downloads(metrics_->registry(), traffic_); });
  endpoints_.emplace(metrics_->registry(), &node_->registry(),
                     std::bind_front(&node::Node::cluster_status, node_.get()), api::distribution::routes());
  endpoints_->metrics.before_scrape(
      std::bind_front(export_read_only_switch, std::ref(node_->catalog()), std::ref(endpoints_->metrics)));
  for (const auto& [type, extension] : extensions_) HANSA_RETURN_IF_ERROR(extension->start(config_, *endpoints_));
  // These come later, because their cluster/{operation} would hide an extension's route such as cluster/adopt.
  const auto join_url = [this] { return cluster_ ? cluster_->join_url() : node::not_in_a_cluster(); };
  std::ranges::move(admin::node_routes(*node_, join_url), std::back_inserter(endpoints_->routes));
  return {};
}

// Opens the listener and the admin socket, which explain what the start is waiting for.
Result<void> Application::answer_during_startup() {
  const std::string& root = directory_;
  // The lock keeps a second server from replacing the socket of the first. The node reports any other problem with the
  // directory, and takes the lock again.
  const auto made = disk_->make_directories(root);
  const auto lock = disk_->lock(root);
  if (!lock && lock.error().code == ErrorCode::conflict) return explain_start(lock.error(), root);
  HANSA_RETURN_IF_ERROR(listen());
  if (made && lock) std::ignore = open_admin_socket();  // ensure_admin_socket() tries again and logs the error.
  return {};
}

bootstrap::ClusterEnvironment Application::cluster_environment() {
  const auto on_waits = [this](const io::RequestTrace& trace) { metrics_->requests().waited(trace); };
  return {.disk = *disk_,
          .clock = clock_,
          .system_time = [this] { return clock_.system_time(); },
          .random = *random_,
          .loops = *loops_,
          .log = log_,
          .traffic = traffic_,
          .pacer = pacer_.get(),
          .certificates = certificates_,
          .on_waits = on_waits};
}

Result<void> Application::open_cluster() {
  HANSA_TRY(const bool member, bootstrap::is_member(*disk_, config_, join_));
  if (!member) return {};
  const bool joining = !disk_->info(pki::cluster_paths(config_.storage.root).state);
  const std::string quorum = "waiting for the metadata from etcd, which needs a quorum of its voters";
  startup_.set_activity(quorum);
  if (joining && config_.cluster.discovery) startup_.set_activity("waiting for the other nodes of cluster.discovery");
  if (joining && !join_.empty()) startup_.set_activity("waiting for the member in the join URL to admit it");
  waits_for_members_ = joining;
  const auto explain = [this, quorum](const std::string& obstacle) {
    startup_.set_activity(obstacle.empty() ? quorum : "unable to use etcd. " + obstacle);
  };
  HANSA_TRY(auto opened, bootstrap::ClusterBootstrap::open(
                             cluster_environment(), config_, join_, [this] { return should_abort_start(); }, explain));
  waits_for_members_ = !opened->has_reached_etcd();
  startup_.set_activity(quorum);
  cluster_ = std::move(opened);
  return {};
}

void Application::fail(std::string_view message, const Error& error) {
  log_.error(message, {{"error", error.message}});
  failed_ = true;
  ::kill(::getpid(), SIGINT);
}

Result<void> Application::open_bucket() {
  if (!join_.empty()) {
    return make_error(ErrorCode::invalid, Subject::config,
                      "nodes on a bucket need no join URL; start each with the same configuration and without --join");
  }
  startup_.set_activity("checking its access to the bucket");
  bootstrap::BucketBootstrap::Hooks hooks;
  hooks.stop = [this] { return should_abort_start(); };
  hooks.on_activity = [this](std::string activity) { startup_.set_activity(std::move(activity)); };
  hooks.on_fatal_error =
      std::bind_front(&Application::fail, this, "stopping because the commit log cannot be used any more");
  HANSA_TRY(cluster_,
            bootstrap::BucketBootstrap::open(cluster_environment(), config_, server_->port(), std::move(hooks)));
  peer_handler_ = cluster_->client_port_handler();
  return {};
}

Result<void> Application::start_node() {
  if (const auto user = foreign_owner(config_.storage.root); !user.empty()) {
    log_.warn("running as root on another user's data directory; that user will not be able to read new files",
              {{"path", config_.storage.root}, {"user", user}});
  }
  node::Ports ports{.disk = *disk_,
                    .clock = clock_,
                    .random = *random_,
                    .executor = loops_->executor(0),
                    .log = log_,
                    .traffic = &traffic_,
                    .control = loops_->control(),
                    .cluster_clock = &clock_};
  node::Options options = node_options_;
  options.check_health = true;
  options.measure_speed = true;
  options.open_blobs = limits_.open_blobs;
  options.max_uploads = limits_.limits.uploads;
  options.max_uploads_per_client = limits_.limits.uploads_per_client;
  options.max_upload_bytes = limits_.limits.upload_bytes;
  options.max_upload_bytes_per_client = limits_.limits.upload_bytes_per_client;
  const auto stop = [this] { return should_abort_start(); };
  HANSA_RETURN_IF_ERROR(config_.storage.bucket ? open_bucket() : open_cluster());
  if (cluster_) {
    cluster_->configure(ports, options);
    options.cluster->on_refusal =
        std::bind_front(&Application::fail, this, "stopping because the cluster refuses this node");
    credentials_watch_.emplace(log_, problems::named("configuration_not_applied"),
                               [this] { return unapplied_change(cluster_->unapplied()); });
  }
  options.on_metadata_thread = io::asio::lower_priority;
  auto started = wait_for_result(loops_->executor(0), node::Node::start(ports, std::move(options)), stop);
  if (!started && started.error().code == ErrorCode::cancelled) return std::move(started).error();
  // Most failures on a bucket have nothing to do with the directory.
  const auto is_local = [](ErrorCode code) { return code == ErrorCode::io || code == ErrorCode::out_of_space; };
  if (!started && config_.storage.bucket && !is_local(started.error().code)) {
    return std::move(started).error().with_context("failed to start");
  }
  if (!started) return explain_start(std::move(started).error(), directory_);
  node_ = std::move(*started);
  waits_for_members_ = false;
  if (cluster_) cluster_->run(*node_);
  return {};
}

// Startup may take hours if it imports images or waits for a quorum. The service manager kills a process that does not
// extend its startup timeout.
bool Application::should_abort_start() {
  if (stop_signal_pending()) return true;  // An extension would now also delay the stop timeout.
  notifier_.update(clock_.monotonic(), startup_.explanation(), waits_for_members_);
  return false;
}

// A single node has no other host that a tool could stop too early, and a draining member never becomes ready.
void Application::notify_readiness() {
  const std::string reason = cluster_ ? unready_reason() : std::string();
  if (reason.empty() || reason == cluster::not_serving) return notifier_.update(clock_.monotonic(), {}, false);
  const auto metadata = node_->status().metadata;
  notifier_.update(clock_.monotonic(), "this node " + reason, metadata && !metadata->reachable);
}

std::string Application::unready_reason() const {
  if (!ready_) return "is stopping";
  return logins_->refuses_all() ? lost_logins_reason : node_->unready_reason();
}

std::vector<api::Route> Application::all_routes(const api::Options& options) {
  std::vector<api::Route> routes = std::move(endpoints_->routes);
  admin::add_read_only_routes(node_->catalog(), routes);
  routes.push_back(api::serve(operations::fixed_keys,
                              [fixed = config_.key_values.fixed](api::AdminCall&) { return answer_with(fixed); }));
  const auto table = std::make_shared<answers::RouteList>();  // It also lists its own route.
  routes.push_back(api::serve(operations::list_routes, [table](api::AdminCall&) { return answer_with(*table); }));
  *table = api::describe_routes(options, routes);
  return routes;
}

void Application::serve_api() {
  const auto unready_or_closed = [this] {
    const std::string reason = unready_reason();
    if (const std::string refusal = protection_->unready_reason(); !refusal.empty()) return refusal;
    if (reason.empty()) return endpoints_->closed_reason();
    const std::string obstacle = cluster_ ? cluster_->obstacle() : std::string();
    return obstacle.empty() ? reason : reason + ". " + obstacle;
  };
  external_urls_->replace(config_.http.external_urls);
  api::Services services{
      .registry = *endpoints_->registry,
      .authenticator = *logins_,
      .metrics = *metrics_,
      .log = log_.batched(),
      .clock = clock_,
      .live = {},
      .unready_reason = unready_or_closed,
      .started = [this] { return ready_.load(); },
      .options = {.allow_origin = config_.http.allow_origin,
                  .metrics_path = config_.metrics_path,
                  .external_urls = external_urls_,
                  .node = cluster_ ? cluster_->node_id() : std::string(),
                  .rate_limits = config_.http.rate_limits,
                  .public_blob_lifetime = std::chrono::floor<std::chrono::seconds>(config_.http.public_blob_lifetime)},
      .cluster = endpoints_->status,
      .audit = audit_.get()};
  services.catalog = &node_->catalog();
  services.audit_limit = audit_limit_ ? &*audit_limit_ : nullptr;
  services.random = random_.get();
  services.audience = [this] { return protection_->audience(); };
  services.pacer = pacer_.get();
  services.hydrate_blobs = std::bind_front(&Hydration::applies_to, &hydration_);
  services.space_advice = std::bind_front(node::advice_for_full_disk, std::ref(*node_));
  services.first_loop = &first_loop_.emplace(loops_->executor(0));
  std::vector<api::Route> routes = all_routes(services.options);
  http::Handler local = api::make_local_handler(services, routes);
  http::Handler handler = api::make_handler(std::move(services), std::move(routes));
  for (const auto& filter : endpoints_->filters) handler = filter(std::move(handler));
  ready_ = true;
  startup_.finish(std::move(handler), std::move(local));
}

Result<void> Application::listen() {
  http::ServerOptions options = listener_options(config_.http, limits_);
  options.inherited_socket = inherited_socket_;
  options.traffic = &traffic_;
  options.pacer = pacer_.get();
  if (!pacer_ && !http::can_detect_full_link()) {
    log_.warn("this kernel cannot report a full link; use Linux 5.4 or later, or set http.limits.bandwidth");
  }
  http::Handler handler = [this](http::Request& request) { return handle(request); };
  HANSA_TRY(server_, http::listen(*loops_, std::move(options), std::move(handler), log_));
  listening_ = server_.get();
  record_certificates();
  return {};
}

// Peer requests carry their own authentication, and bypass the API with its access log and metrics.
io::Task<http::Response> Application::handle(http::Request& request) {
  if (!config_.storage.bucket || !request.target.starts_with(peer::peer_path)) return startup_.handle(request);
  const http::Handler* peers = peer_handler_.load();
  return peers != nullptr ? (*peers)(request) : refuse_peer_request();
}

Result<void> Application::open_admin_socket() {
  admin_socket_.reset();
  HANSA_TRY(admin_socket_, admin::AdminSocket::open(directory_, *loops_,
                                                    std::bind_front(&api::Startup::handle_local, &startup_), log_));
  return {};
}

// The first socket was opened before the node held the lock, so a second server may have replaced it.
void Application::ensure_admin_socket() {
  if (admin_socket_ && admin_socket_->is_reachable()) return;
  Result<void> opened = open_admin_socket();
  // The commands that free space need the socket.
  node::Reserve reserve(*disk_, directory_, node_options_.reserve);
  while (!opened && opened.error().code == ErrorCode::out_of_space && reserve.release_for_new_file()) {
    opened = open_admin_socket();
    if (opened) reserve.refill();
  }
  if (!opened) {  // Some file systems do not support Unix sockets.
    log_.error("failed to open the admin socket; commands can reach this server only with --registry",
               {{"error", opened.error().message}});
  }
}

metrics::NodeNumbers Application::numbers() {
  metrics::NodeNumbers out = node_numbers(*node_);
  out.ready = out.ready && protection_->unready_reason().empty() && endpoints_->closed_reason().empty();
  out.certificate_expiries = certificates_.all();
  if (cluster_) cluster_->add_numbers(out);
  const cluster::ClockVerdict clocks = clock_.verdict();
  const io::Duration clock_error = clocks.has_majority ? std::chrono::abs(clocks.correction) : clocks.skew;
  out.clock_error = static_cast<std::uint64_t>(std::chrono::round<std::chrono::seconds>(clock_error).count());
  if (const http::Server* server = listening_.load()) {
    const auto counters = server->counters();
    out.connections = counters.connections;
    out.connections_accepted = counters.accepted;
    out.connections_refused = counters.refused;
    out.connections_refused_clients = counters.refused_clients;
  }
  return out;
}

void Application::run() {
  const sigset_t set = handled_signals();
  const int signals = ::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
  // Cluster members do not prioritize pulls, because peers wait for receipts and repairs with deadlines (ADR 14).
  if (!cluster_) loops_->prioritize_pulls();
  std::array<pollfd, 2> waits{
      {{.fd = signals, .events = POLLIN, .revents = 0}, {.fd = watch_->descriptor(), .events = POLLIN, .revents = 0}}};
  std::optional<io::MonotonicTime> changed;  // Time of the first change that has not been reloaded yet.
  io::MonotonicTime last_poll = clock_.monotonic();
  HeapTrimmer heap(last_poll);
  bool delay = false;  // Only SIGTERM delays the shutdown. Ctrl-C stops at once.
  while (true) {
    if (!notifier_.finished()) notify_readiness();
    const io::MonotonicTime next = changed ? *changed + settle_time : last_poll + poll_interval;
    const int ready = ::poll(waits.data(), waits.size(), milliseconds_of(next - clock_.monotonic()));
    if (ready < 0 && errno != EINTR) break;
    // Check the deadline on every iteration, so that a stream of events cannot postpone the reload or the poll.
    const io::MonotonicTime now = clock_.monotonic();
    heap.trim_if_due(now);
    if (audit_limit_) audit_limit_->report_if_due();
    if (now >= next) {
      if (changed) {
        changed.reset();
        reload();
      } else {
        last_poll = now;
        if (watch_->rescan()) changed = now;
        // A full disk may have refused the socket at the start.
        if (!admin_socket_) std::ignore = open_admin_socket();
      }
    }
    if (ready <= 0) continue;
    signalfd_siginfo signal{};
    if ((waits[0].revents & POLLIN) != 0 && ::read(signals, &signal, sizeof signal) == sizeof signal) {
      if (signal.ssi_signo != SIGHUP) {
        delay = signal.ssi_signo == SIGTERM;
        break;
      }
      changed.reset();
      reopen_logs();
      reload();
    }
    if ((waits[1].revents & POLLIN) != 0 && watch_->read_events() && !changed) changed = clock_.monotonic();
  }
  ::close(signals);
  notify_service_manager(log_, "STOPPING=1");
  if (delay) begin_shutdown();
  log_.info("shutting down; waiting for running requests", {});
}

// Keeps serving for cluster.stopDelay while /readyz fails, so that load balancers remove this node before it refuses
// connections (P12). A second signal ends the delay.
void Application::begin_shutdown() {
  const io::Duration delay = config_.cluster.stop_delay;
  if (!cluster_ || delay == io::Duration::zero() || node_->status().members_alive < 2) return;
  log_.info("preparing to stop; /readyz fails but requests are still served",
            {{"stop_delay", config::format_duration(delay)}});
  ready_ = false;
  node_->begin_shutdown();
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(delay);
  const timespec limit{.tv_sec = seconds.count(), .tv_nsec = (delay - seconds).count()};
  sigset_t set;
  ::sigemptyset(&set);
  for (const int number : {SIGINT, SIGTERM}) ::sigaddset(&set, number);
  if (::sigtimedwait(&set, nullptr, &limit) > 0) return;
  const io::Duration wait = std::min(config_.http.shutdown_timeout, max_upload_wait);
  io::asio::run_until_stopped(loops_->executor(0), node_->await_uploads(wait), stop_signal_pending);
}

void Application::stop() {
  ready_ = false;
  if (node_) node_->begin_shutdown();  // Makes the other members stop redirecting clients to this node.
  startup_.abandon();
  credentials_watch_.reset();
  std::optional<io::TimerId> overdue;
  const auto end_changes = [this] {
    for (std::size_t i = 0; i < loops_->size(); ++i) loops_->executor(i).set_stop_overdue();
  };
  const auto start_timer = [&] {
    overdue = loops_->executor(0).start_timer(config_.http.shutdown_timeout, end_changes);
  };
  if (first_loop_) call_and_wait(loops_->executor(0), start_timer);
  if (first_loop_) call_and_wait(loops_->executor(0), [this] { first_loop_->operations.cancel(); });
  if (server_) server_->stop();
  listening_ = nullptr;
  admin_socket_.reset();
  if (first_loop_) {
    close_and_wait(loops_->executor(0), first_loop_->handlers);
    close_and_wait(loops_->executor(0), first_loop_->operations);
    first_loop_.reset();
  }
  if (cluster_) cluster_->stop_listening();
  for (const auto& [type, extension] : extensions_ | std::views::reverse) extension->stop();
  if (node_) io::asio::run_and_wait(loops_->executor(0), node_->stop());
  if (overdue) call_and_wait(loops_->executor(0), [&] { loops_->executor(0).cancel_timer(*overdue); });
  if (cluster_) cluster_->close_peers();
  if (loops_) loops_->stop();
  // The server's handler refers to the node, so destroy the server first.
  server_.reset();
  while (!extensions_.empty()) extensions_.pop_back();
  protection_.reset();
  logins_.reset();
  node_.reset();
  node_options_ = {};
  if (cluster_) cluster_->stop();
  cluster_.reset();
  loops_.reset();
}

}  // namespace hansa::server
