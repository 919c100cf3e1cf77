// Concurrent pushes, mounts, deletes and HEADs of loose blobs, which no manifest references. Each blob has a history,
// which checks that after an acknowledged delete no member reports the blob until it is pushed or mounted again (P8).
//
// A "not found" response is not recorded. It is also correct for a blob that was garbage-collected, and a client with
// push permission gets it for a blob whose bytes are temporarily unavailable, so that it uploads them again.
#include "base/io/scope.h"
#include "sim/workloads/cluster_clients.h"

namespace hansa::sim {
namespace {

constexpr std::uint64_t loose_blob_count = 3;

std::string content_of(std::uint64_t number) {
  return "passed on, number " + std::to_string(number);
}

}  // namespace

std::vector<oci::RepositoryName> ClusterClients::loose_blob_repositories() {
  return {*oci::RepositoryName::parse("team/from"), *oci::RepositoryName::parse("team/to")};
}

std::set<oci::Digest> ClusterClients::loose_blob_digests() {
  std::set<oci::Digest> out;
  for (std::uint64_t i = 0; i < loose_blob_count; ++i) out.insert(sha256(content_of(i)));
  return out;
}

History& ClusterClients::blob_history(const oci::RepositoryName& repository, const oci::Digest& digest) {
  return blobs_.try_emplace(repository.text() + "@" + digest.text()).first->second;
}

io::Task<void> ClusterClients::loose_blob_operation(Client& client) {
  const auto repository = loose_blob_repositories()[client.random.below(loose_blob_repositories().size())];
  const std::string content = content_of(client.random.below(loose_blob_count));
  switch (client.random.below(6)) {
    case 0:
    case 1: co_await add_loose_blob(client, draw_member(client), repository, content, false); break;
    case 2: co_await add_loose_blob(client, draw_member(client), repository, content, true); break;
    case 3: co_await delete_blob(client, repository, sha256(content)); break;
    case 4: co_await add_loose_blobs_together(client); break;
    default: co_await head_loose_blob(client, draw_member(client), repository, sha256(content)); break;
  }
}

io::Task<void> ClusterClients::add_loose_blobs_together(Client& client) {
  const std::size_t member = draw_member(client);
  io::TaskScope scope((co_await io::current_context()).executor());
  for (const auto& repository : loose_blob_repositories()) {
    for (std::size_t i = 0; i < loose_blob_count; ++i) {
      scope.spawn("push", add_loose_blob(client, member, repository, content_of(i), false));
    }
  }
  co_await scope.join();
}

io::Task<void> ClusterClients::add_loose_blob(Client& client, std::size_t member, oci::RepositoryName repository,
                                              std::string content, bool by_mount) {
  const auto credentials = access(client);
  const auto digest = sha256(content);
  const auto began = world_.now();
  Answer<bool> answer;
  if (by_mount) {
    Request<bool> mount = [credentials, repository, digest](registry::Registry& registry) {
      return registry.mount_blob(credentials, repository, digest, std::nullopt);
    };
    answer = co_await members_.call<Result<bool>>(member, std::move(mount));
    if (answer && *answer && !**answer) co_return;  // No repository has the blob.
  } else {
    const auto kept = std::make_shared<std::string>(std::move(content));
    const auto bytes = std::make_shared<io::MemorySource>(as_bytes(*kept));
    Request<void> push = [credentials, repository, digest, bytes, kept](registry::Registry& registry) {
      return registry.push_blob(credentials, repository, digest, *bytes);
    };
    const auto pushed = co_await members_.call<Result<void>>(member, std::move(push));
    if (pushed && *pushed) answer = Result<bool>(true);
    if (pushed && !*pushed) answer = Result<bool>(pushed->error());
  }
  if (refused(answer)) co_return;
  record_operation(blob_history(repository, digest), client, member, Operation::Kind::write, std::string(present),
                   began, succeeded(answer));
}

io::Task<void> ClusterClients::delete_blob(Client& client, oci::RepositoryName repository, oci::Digest digest) {
  const std::size_t member = draw_member(client);
  const auto began = world_.now();
  Request<void> remove = [credentials = access(client), repository, digest](registry::Registry& registry) {
    return registry.delete_blob(credentials, repository, digest);
  };
  const auto answer = co_await members_.call<Result<void>>(member, std::move(remove));
  if (failed_with(answer, ErrorCode::not_found)) co_return;
  if (refused(answer)) {
    violation(client.label(member) + ": the DELETE of an unreferenced blob was rejected: " + describe(answer->error()));
    co_return;
  }
  record_operation(blob_history(repository, digest), client, member, Operation::Kind::erase, std::string(present),
                   began, succeeded(answer));
}

io::Task<void> ClusterClients::head_loose_blob(Client& client, std::size_t member, oci::RepositoryName repository,
                                               oci::Digest digest) {
  const auto began = world_.now();
  Request<registry::BlobHead> head = [credentials = access(client), repository, digest](registry::Registry& registry) {
    return registry.head_blob(credentials, repository, digest);
  };
  const auto answer = co_await members_.call<Result<registry::BlobHead>>(member, std::move(head));
  if (!succeeded(answer) || (*answer)->stale) co_return;
  record_operation(blob_history(repository, digest), client, member, Operation::Kind::read, std::string(present), began,
                   true);
}

io::Task<void> ClusterClients::head_all_loose_blobs(Client& client, std::size_t member) {
  for (const auto& repository : loose_blob_repositories()) {
    for (const auto& digest : loose_blob_digests()) co_await head_loose_blob(client, member, repository, digest);
  }
}

}  // namespace hansa::sim
