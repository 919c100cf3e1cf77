// Blobs that clients push, mount from one repository to another, delete and look at, all at once, without a manifest.
// What is told of each is a history: once its deletion was acknowledged, no member shows it until it is brought again
// (P8). That it is not there is said of much else too: of what was collected, and to whoever may push of bytes that
// nobody can give at the moment, so that they are uploaded again. So it counts for nothing.
#include "sim/workloads/cluster_push_pull.h"

namespace hansa::sim {
namespace {

constexpr std::uint64_t contents = 3;

std::string content_of(std::uint64_t number) {
  return "passed on, number " + std::to_string(number);
}

}  // namespace

std::vector<oci::RepositoryName> ClusterPushPull::passing() {
  return {*oci::RepositoryName::parse("team/from"), *oci::RepositoryName::parse("team/to")};
}

std::set<oci::Digest> ClusterPushPull::passed() {
  std::set<oci::Digest> out;
  for (std::uint64_t i = 0; i < contents; ++i) out.insert(sha256(content_of(i)));
  return out;
}

History& ClusterPushPull::blob_history(const oci::RepositoryName& repository, const oci::Digest& digest) {
  return blobs_.try_emplace(repository.text() + "@" + digest.text()).first->second;
}

io::Task<void> ClusterPushPull::pass_on(Client& client) {
  const auto repository = passing()[client.random.below(passing().size())];
  const std::string content = content_of(client.random.below(contents));
  switch (client.random.below(5)) {
    case 0:
    case 1: co_await bring_blob(client, repository, content, false); break;
    case 2: co_await bring_blob(client, repository, content, true); break;
    case 3: co_await delete_blob(client, repository, sha256(content)); break;
    default: co_await look_at_blob(client, draw_member(client), repository, sha256(content)); break;
  }
}

io::Task<void> ClusterPushPull::bring_blob(Client& client, oci::RepositoryName repository, std::string content,
                                           bool by_mount) {
  const auto who = access(client);
  const auto digest = sha256(content);
  const std::size_t member = draw_member(client);
  const auto began = world_.now();
  Answer<bool> answer;
  if (by_mount) {
    Use<bool> mount = [who, repository, digest](registry::Registry& registry) {
      return registry.mount_blob(who, repository, digest, std::nullopt);
    };
    answer = co_await cluster_.ask<Result<bool>>(member, std::move(mount));
    if (answer && *answer && !**answer) co_return;  // nobody has it
  } else {
    const auto kept = std::make_shared<std::string>(std::move(content));
    const auto bytes = std::make_shared<io::MemorySource>(as_bytes(*kept));
    Use<void> push = [who, repository, digest, bytes, kept](registry::Registry& registry) {
      return registry.push_blob(who, repository, digest, *bytes);
    };
    const auto pushed = co_await cluster_.ask<Result<void>>(member, std::move(push));
    if (pushed && *pushed) answer = Result<bool>(true);
    if (pushed && !*pushed) answer = Result<bool>(pushed->error());
  }
  if (refused(answer)) co_return;
  write_down(blob_history(repository, digest), client, member, Operation::Kind::write, std::string(there), began,
             happened(answer));
}

io::Task<void> ClusterPushPull::delete_blob(Client& client, oci::RepositoryName repository, oci::Digest digest) {
  const std::size_t member = draw_member(client);
  const auto began = world_.now();
  Use<void> remove = [who = access(client), repository, digest](registry::Registry& registry) {
    return registry.delete_blob(who, repository, digest);
  };
  const auto answer = co_await cluster_.ask<Result<void>>(member, std::move(remove));
  if (is(answer, ErrorCode::not_found)) co_return;
  if (refused(answer)) {
    violation(client.who(member) + ": what no manifest names cannot be deleted: " + describe(answer->error()));
    co_return;
  }
  write_down(blob_history(repository, digest), client, member, Operation::Kind::erase, std::string(there), began,
             happened(answer));
}

io::Task<void> ClusterPushPull::look_at_blob(Client& client, std::size_t member, oci::RepositoryName repository,
                                             oci::Digest digest) {
  const auto began = world_.now();
  Use<registry::BlobHead> head = [who = access(client), repository, digest](registry::Registry& registry) {
    return registry.head_blob(who, repository, digest);
  };
  const auto answer = co_await cluster_.ask<Result<registry::BlobHead>>(member, std::move(head));
  if (!happened(answer) || (*answer)->stale) co_return;
  write_down(blob_history(repository, digest), client, member, Operation::Kind::read, std::string(there), began, true);
}

io::Task<void> ClusterPushPull::look_at_passed(Client& client, std::size_t member) {
  for (const auto& repository : passing()) {
    for (const auto& digest : passed()) co_await look_at_blob(client, member, repository, digest);
  }
}

}  // namespace hansa::sim
