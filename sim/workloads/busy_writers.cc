#include "sim/workloads/busy_writers.h"

#include <map>
#include <set>
#include <utility>

#include "extensions/policy/quotas.h"
#include "host/node/components.h"
#include "sim/workloads/answer.h"
#include "sim/workloads/fault_loop.h"
#include "sim/workloads/image.h"

namespace hansa::sim {
namespace {

constexpr std::uint64_t busy_quota = 3500;  // Bytes, for about a dozen manifests.
constexpr std::size_t busy_bursts = 12;
constexpr std::size_t writers_per_burst = 8;
constexpr std::uint64_t max_burst_pause_ms = 1000;
constexpr std::string_view busy_config = R"({"busy":true})";

struct CappedNamespace final : policy::NamespaceSettings {
  Result<std::shared_ptr<const policy::Settings>> in_view(const oci::RepositoryName& repository) override {
    policy::Settings settings;
    if (repository.text().starts_with("capped/")) settings.max_namespace_bytes = busy_quota;
    return std::make_shared<const policy::Settings>(std::move(settings));
  }
  Result<std::shared_ptr<const policy::Settings>> for_pull(const oci::RepositoryName& repository) override {
    return in_view(repository);
  }
};

struct SimQuotas final : node::Part {
  explicit SimQuotas(node::Node& node) {
    policy::Settings file;
    file.max_repository_bytes = {{"/hot", GiB}, {"/full", busy_quota}};
    settings.set(std::move(file));
    settings.set_namespaces(std::make_shared<CappedNamespace>());
    node.components().hooks.add(quotas);
  }
  policy::CurrentSettings settings{policy::Settings()};
  policy::Quotas quotas{settings};
};

io::Task<Result<void>> push_busy_config(registry::Registry& registry, oci::RepositoryName repository) {
  const std::string content(busy_config);
  io::MemorySource bytes(as_bytes(content));
  co_return co_await registry.push_blob(client(), std::move(repository), sha256(content), bytes);
}

class BusyWriters {
 public:
  BusyWriters(World& world, SimMembers& members, io::Duration grace, std::function<void(const std::string&)> violation)
      : world_(world), members_(members), grace_(grace), violation_(std::move(violation)) {}

  io::Task<void> run() {
    for (std::size_t burst = 0; burst < busy_bursts; ++burst) {
      co_await run_burst(burst % 3);
      if (!co_await io::sleep_for(std::chrono::milliseconds(random_.below(max_burst_pause_ms)))) co_return;
    }
  }

 private:
  // `kind` is an index of busy_repositories. The last kind uses two of them.
  io::Task<void> run_burst(std::size_t kind) {
    io::Executor& executor = (co_await io::current_context()).executor();
    const auto repository_of = [kind](std::size_t writer) {
      return *oci::RepositoryName::parse(busy_repositories[kind == 2 ? kind + writer % 2 : kind]);
    };
    favourite_ = random_.below(members_.size());
    io::TaskScope uploads(executor);
    for (std::size_t i = 0; i < writers_per_burst; ++i) uploads.spawn("upload", upload(repository_of(i)));
    co_await uploads.join();
    earlier_ = acknowledged_;
    io::TaskScope pushes(executor);
    for (std::size_t i = 0; i < writers_per_burst; ++i) {
      pushes.spawn("push", kind == 0 ? move_tag(repository_of(i)) : fill_quota(repository_of(i), kind));
    }
    co_await pushes.join();
  }

  std::size_t draw_member() { return random_.one_in(2) ? favourite_ : random_.below(members_.size()); }

  registry::ManifestPush unique_push(const std::string& tag) {
    registry::ManifestPush push;
    push.reference = *oci::Tag::parse(tag);
    push.media_type = oci::media_type::image_manifest;
    push.body = R"({"schemaVersion":2,"mediaType":")" + push.media_type + R"(","config":)" +
                descriptor(oci::media_type::image_config, std::string(busy_config)) +
                R"(,"layers":[],"annotations":{"n":")" + std::to_string(++pushes_) + R"("}})";
    return push;
  }

  io::Task<void> upload(oci::RepositoryName repository) {
    const auto action = [repository](registry::Registry& registry) { return push_busy_config(registry, repository); };
    co_await members_.call<Result<void>>(draw_member(), action);
  }

  io::Task<Answer<registry::ManifestPushed>> put(oci::RepositoryName repository, registry::ManifestPush push) {
    return members_.call<Result<registry::ManifestPushed>>(
        draw_member(), [=](registry::Registry& registry) { return registry.put_manifest(client(), repository, push); });
  }

  io::Task<Answer<registry::ManifestContent>> get(oci::RepositoryName repository, oci::Reference reference) {
    return members_.call<Result<registry::ManifestContent>>(
        random_.below(members_.size()),
        [=](registry::Registry& registry) { return registry.get_manifest(client(), repository, reference); });
  }

  io::Task<void> move_tag(oci::RepositoryName repository) {
    registry::ManifestPush push = unique_push("cache");
    if (random_.one_in(2)) push.if_match = shown_;
    const io::Duration began = world_.now();
    if (!succeeded(co_await put(repository, push))) co_return;
    const oci::Digest digest = sha256(push.body);
    acknowledged_.insert(digest);
    if (push.if_match && !replaced_.insert(*push.if_match).second) {
      violation_("P3 violated: two pushes with If-Match replaced " + push.if_match->text());
    }
    const auto tagged = co_await get(repository, push.reference);
    if (succeeded(tagged) && !(*tagged)->head.stale) {
      shown_ = sha256(*(*tagged)->body);
      if (earlier_.contains(*shown_)) violation_("P3 violated: the busy tag went back to " + shown_->text());
    }
    const auto pulled = co_await get(repository, digest);
    if (failed_with(pulled, ErrorCode::not_found) && world_.now() - began < grace_ / 2) {
      violation_("P1 violated: the acknowledged push of " + digest.text() + " to the busy tag is absent");
    }
  }

  io::Task<void> fill_quota(oci::RepositoryName repository, std::size_t kind) {
    const registry::ManifestPush push = unique_push("v" + std::to_string(pushes_));
    if (!succeeded(co_await put(repository, push))) co_return;
    used_[kind] += push.body.size();
    if (used_[kind] + busy_config.size() > busy_quota) violation_("pushes exceeded the quota of " + repository.text());
  }

  World& world_;
  SimMembers& members_;
  const io::Duration grace_;
  const std::function<void(const std::string&)> violation_;
  SimRandom random_ = world_.random("busy writers");
  std::size_t favourite_ = 0;  // The member that gets most requests of a burst.
  std::size_t pushes_ = 0;
  std::optional<oci::Digest> shown_;  // The value of the tag that was read last.
  std::set<oci::Digest> acknowledged_;
  std::set<oci::Digest> earlier_;  // Acknowledged before this burst.
  std::set<oci::Digest> replaced_;
  std::map<std::size_t, std::uint64_t> used_;  // Bytes, by the kind of burst.
};

}  // namespace

void add_quotas(node::Options& options) {
  options.parts.emplace_back([](node::Node& node) { return std::make_unique<SimQuotas>(node); });
}

io::Task<void> run_busy_writers(World& world, SimMembers& members, io::Duration grace,
                                std::function<void(const std::string&)> violation) {
  BusyWriters writers(world, members, grace, std::move(violation));
  co_await writers.run();
}

}  // namespace hansa::sim
