// The rollouts of ClusterPushPull, which fill the links of members. Most of a rollout exists only as traffic on the
// links. A few of its workers really pull, and follow redirects. See docs/design/rollouts.md for the rule they check.
#include <array>

#include "sim/workloads/cluster_push_pull.h"
#include "sim/workloads/read_blob.h"

namespace hansa::sim {
namespace {

constexpr std::uint64_t max_rollouts = 2;  // In one run.
constexpr std::uint64_t max_pause_before_rollout_ms = 3000;
constexpr std::uint64_t shortest_rollout_ms = 2000;
constexpr std::uint64_t longest_rollout_ms = 25'000;  // Outlasts a liveness lease and every deadline between members.
constexpr std::size_t rollout_workers = 3;
constexpr std::uint64_t max_pause_of_worker_ms = 1500;
constexpr std::array<std::uint64_t, 3> link_rates = {12'500'000, 125'000'000, 1'250'000'000};  // 0.1 to 10 Gbit/s.
constexpr std::uint64_t min_link_queue_ms = 5;
constexpr std::uint64_t max_link_queue_ms = 200;
constexpr std::uint64_t max_link_loss_per_mille = 100;
constexpr std::uint64_t min_downloads_on_link = 20;
constexpr std::uint64_t max_downloads_on_link = 1000;
constexpr io::Duration liveness_check_interval = std::chrono::milliseconds(200);

oci::RepositoryName rollout_repository() {
  return *oci::RepositoryName::parse("team/rollout");  // No client deletes from it.
}

void fill_link(SimLink& link, io::Duration duration, SimRandom& random) {
  link.set({.rate = drawn_from(link_rates, random),
            .queue = std::chrono::milliseconds(random.between(min_link_queue_ms, max_link_queue_ms)),
            .loss_per_mille = random.between(1, max_link_loss_per_mille)});
  link.start_downloads(random.between(min_downloads_on_link, max_downloads_on_link), duration);
}

// The response to the GET of a blob.
struct Download {
  std::string content;
  std::optional<registry::BlobRedirect> elsewhere;
};

io::Task<Result<Download>> download(registry::Registry& registry, auth::Access credentials, oci::Digest digest,
                                    registry::BlobPull pull) {
  HANSA_CO_TRY(const auto blob, co_await registry.get_blob(std::move(credentials), rollout_repository(),
                                                           std::move(digest), std::move(pull)));
  if (blob.elsewhere) co_return Download{.content = {}, .elsewhere = blob.elsewhere};
  HANSA_CO_TRY(std::string content, co_await read_content(*blob.reader));
  co_return Download{.content = std::move(content), .elsewhere = {}};
}

}  // namespace

bool ClusterPushPull::has_only_full_links() const {
  return options_.full_links && !options_.crashes && !options_.disk_faults && !options_.churn && !options_.partitions &&
         !options_.etcd_faults;
}

io::Task<void> ClusterPushPull::run_rollouts() {
  Client publisher(clients_.size(), world_.seed());
  std::deque<Client> workers;
  for (std::size_t i = 1; i <= rollout_workers; ++i) workers.emplace_back(publisher.number + i, world_.seed());
  for (std::uint64_t left = link_random_.between(1, max_rollouts); left > 0; --left) {
    if (!co_await io::sleep_for(std::chrono::milliseconds(link_random_.below(max_pause_before_rollout_ms)))) co_return;
    // An image that is pushed over full links is still being replicated when its first pulls arrive.
    std::optional<io::Duration> end;
    if (link_random_.one_in(2)) end = fill_links();
    const Image image = draw_large_image(publisher.random);
    const std::string tag = "r" + std::to_string(left);
    bool pushed = co_await push_part(publisher, rollout_repository(), image);
    if (pushed) pushed = succeeded(co_await put_tag(publisher, rollout_repository(), tag, image));
    if (!end) end = fill_links();
    io::TaskScope scope(executor_);
    for (Client& worker : workers) {
      if (pushed) scope.spawn("worker", pull_until(worker, tag, image, *end));
    }
    co_await scope.join();
    if (*end > world_.now()) {
      if (!co_await io::sleep_for(*end - world_.now())) co_return;
    }
  }
}

// The link of etcd is full if its leader runs on a busy member.
io::Duration ClusterPushPull::fill_links() {
  const io::Duration duration =
      std::chrono::milliseconds(link_random_.between(shortest_rollout_ms, longest_rollout_ms));
  const std::size_t first = link_random_.below(cluster_.size());
  const std::size_t count = link_random_.between(1, cluster_.size());
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t member = (first + i) % cluster_.size();
    cluster_.log(member).info("a rollout fills the link", {{"ms", io::milliseconds_in(duration)}});
    fill_link(cluster_.network().link(cluster_.id(member)), duration, link_random_);
  }
  if (link_random_.below(cluster_.size()) < count) fill_link(cluster_.etcd().link(), duration, link_random_);
  return world_.now() + duration;
}

io::Task<void> ClusterPushPull::pull_until(Client& worker, std::string tag, Image image, io::Duration end) {
  do {
    const std::size_t member = draw_member(worker);
    Request<registry::ManifestContent> get = [credentials = access(worker), tag](registry::Registry& registry) {
      return registry.get_manifest(credentials, rollout_repository(), oci::Reference(*oci::Tag::parse(tag)));
    };
    const auto answer = co_await cluster_.call<Result<registry::ManifestContent>>(member, std::move(get));
    if (answer && !*answer) report_failed_pull(worker.label(member) + ": the tag " + tag, answer->error());
    if (succeeded(answer)) {
      for (const auto& [digest, content] : image.blobs) co_await pull_blob(worker, member, digest);
    }
    ++rollout_pulls_;
    if (!co_await io::sleep_for(std::chrono::milliseconds(worker.random.below(max_pause_of_worker_ms)))) co_return;
  } while (world_.now() < end);
}

io::Task<void> ClusterPushPull::pull_blob(Client& worker, std::size_t member, oci::Digest digest) {
  registry::BlobPull pull;
  pull.may_redirect = true;
  pull.client = "worker-" + std::to_string(worker.number);
  while (true) {
    Request<Download> get = [credentials = access(worker), digest, pull](registry::Registry& registry) {
      return download(registry, credentials, digest, pull);
    };
    const auto answer = co_await cluster_.call<Result<Download>>(member, std::move(get));
    const std::string what = worker.label(member) + ": blob " + digest.text();
    if (answer && !*answer) report_failed_pull(what, answer->error());
    if (!succeeded(answer)) co_return;
    const auto& [content, elsewhere] = **answer;
    if (!elsewhere) {
      if (sha256(content) != digest) violation("P4 violated: " + what + " has the wrong content");
      co_return;
    }
    const auto target = cluster_.member_at(elsewhere->url);
    if (!target || !pull.ticket.empty()) {
      violation(what + " was redirected twice, or not to a member: " + elsewhere->url);
      co_return;
    }
    ++redirects_;
    member = *target;
    pull.ticket = elsewhere->ticket;
  }
}

void ClusterPushPull::report_failed_pull(const std::string& what, const Error& error) {
  if (has_only_full_links()) violation("full links failed a pull: " + what + ": " + describe(error));
}

io::Task<void> ClusterPushPull::watch_liveness() {
  while (working_) {
    for (std::size_t i = 0; i < cluster_.size(); ++i) {
      const std::uint64_t alive = cluster_.node(i)->status().members_alive;
      if (alive == cluster_.size()) continue;
      violation("full links made node-" + std::to_string(i + 1) + " take a member for dead: it sees " +
                std::to_string(alive) + " of " + std::to_string(cluster_.size()));
      co_return;
    }
    if (!co_await io::sleep_for(liveness_check_interval)) co_return;
  }
}

}  // namespace hansa::sim
