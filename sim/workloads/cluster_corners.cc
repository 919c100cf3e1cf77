// Less common client operations of ClusterClients: indexes of untagged manifests, conditional pushes, mounts, reads
// from the wrong repository, repeated uploads and retried PUTs.
#include "base/io/wait.h"
#include "sim/workloads/cluster_clients.h"

namespace hansa::sim {
namespace {

// A pause between the parts of an index lasts up to this fraction of the grace period.
constexpr std::uint64_t pauses_in_grace = 5;
constexpr std::uint64_t max_put_delay_us = 12'000;  // Maximum delay of a racing request, about the duration of a push.
constexpr io::Duration longest_awaited_grace = std::chrono::seconds(4);

}  // namespace

io::Task<bool> ClusterClients::push_part(Client& client, oci::RepositoryName repository, const Image& image) {
  const auto began = world_.now();
  for (const auto& [digest, content] : image.blobs) {
    const bool pushed = co_await push_blob(client, repository, content);
    if (!pushed) co_return false;
  }
  const std::size_t member = draw_member(client);
  const auto answer = co_await put_manifest(client, member, repository, image, image.digest);
  if (failed_with(answer, ErrorCode::missing_reference) && world_.now() - began < grace_) {
    violation("P7 violated: " + client.label(member) +
              ": blobs pushed within the grace period are reported missing: " + describe(answer->error()));
  }
  co_return succeeded(answer);
}

// Pushes like a multi-platform build: the parts by digest without a tag, and some time later their index (H5).
// Sometimes the second part follows the index or never arrives, as in a mirror.
io::Task<void> ClusterClients::push_index(Client& client) {
  const auto repository = draw_repository(client);
  const auto longest = static_cast<std::uint64_t>(grace_.count()) / pauses_in_grace;
  const io::Duration first = world_.now();
  const std::vector<Image> parts{draw_image(client.random), draw_image(client.random)};
  const bool sparse = client.random.one_in(3);
  for (std::size_t i = 0; i < (sparse ? 1 : parts.size()); ++i) {
    const bool pushed = co_await push_part(client, repository, parts[i]);
    if (!pushed) co_return;
    auto slept = co_await io::sleep_for(io::Duration(client.random.below(longest)));
    if (!slept) co_return;
  }
  const Image index = make_index(parts[0], parts[1]);
  const auto answer = co_await put_tag(client, repository, draw_tag(client), index);
  if (failed_with(answer, ErrorCode::missing_reference)) {
    violation("client " + std::to_string(client.number) + ": an index was rejected: " + describe(answer->error()));
  }
  if (!succeeded(answer) || world_.now() - first >= grace_) co_return;
  if (sparse) {
    if (client.random.one_in(2)) co_return;
    const bool pushed = co_await push_part(client, repository, parts[1]);
    if (!pushed) co_return;
  }
  complete_indexes_.insert(index.digest);
}

// Updates a tag only if it still has the value that was read before. No concurrent update may be lost (P3).
io::Task<void> ClusterClients::race_conditional_puts(Client& client) {
  const auto repository = draw_repository(client);
  const std::string tag = draw_tag(client);
  const auto source = co_await read_any_tag(client, repository);
  if (!source || !images_.contains(*source)) co_return;
  const auto shown = co_await read_tag(client, draw_member(client), repository, tag);
  const std::string expected = shown ? shown->text() : std::string();
  // Two pushes race through random members, and at most one may succeed. The second one's image may have been deleted.
  const oci::Digest any = drawn_from(images_, client.random).first;
  io::TaskContext& context = co_await io::current_context();
  io::TaskScope scope(context.executor());
  for (const oci::Digest& digest : {*source, any}) {
    if (!offered_.contains(repository.text() + "@" + digest.text())) continue;
    scope.spawn("racing push", put_expecting(client, repository, tag, digest, expected));
  }
  co_await scope.join();
}

io::Task<void> ClusterClients::put_expecting(Client& client, oci::RepositoryName repository, std::string tag,
                                             oci::Digest digest, std::string expected) {
  auto slept = co_await io::sleep_for(std::chrono::microseconds(client.random.below(max_put_delay_us)));
  if (slept) co_await put_tag(client, repository, tag, images_.at(digest), expected);
}

// Checks that a mounted blob is readable regardless of what happens to its source (P7).
io::Task<void> ClusterClients::mount(Client& client) {
  if (images_.empty()) co_return;
  const auto digest = drawn_from(images_, client.random).second.blobs.begin()->first;
  const auto target = mounts();
  std::optional<oci::RepositoryName> from;
  if (client.random.one_in(2)) from = draw_repository(client);
  offered_.insert(target.text() + "@" + digest.text());
  const auto began = world_.now();
  Request<bool> call = [credentials = access(client), target, digest, from](registry::Registry& registry) {
    return registry.mount_blob(credentials, target, digest, from);
  };
  const auto mounted = co_await members_.call<Result<bool>>(draw_member(client), std::move(call));
  if (mounted && *mounted && **mounted) co_await expect_blob(client, digest, began, "mounted");
}

// Checks that an upload starts a new grace period even if the blob was just deleted or is about to be collected (H9).
io::Task<void> ClusterClients::upload_again(Client& client) {
  const std::string content = "of client " + std::to_string(client.number) + " alone, " + std::to_string(client.done);
  const auto digest = sha256(content);
  const bool ages = grace_ <= longest_awaited_grace && client.random.one_in(2);
  const io::Duration pause = ages ? grace_ * 7 / 8 : io::Duration::zero();
  bool proceed = co_await push_blob(client, mounts(), content);
  if (proceed && ages) {
    proceed = (co_await io::sleep_for(pause)).has_value();
  } else if (proceed) {
    Request<void> remove = [credentials = access(client), digest](registry::Registry& registry) {
      return registry.delete_blob(credentials, mounts(), digest);
    };
    proceed = succeeded(co_await members_.call<Result<void>>(draw_member(client), std::move(remove)));
  }
  if (!proceed) co_return;
  const auto began = world_.now();
  const bool again = co_await upload(client, mounts(), content);
  if (!again) co_return;
  const auto slept = co_await io::sleep_for(pause);
  if (slept) co_await expect_blob(client, digest, began, "uploaded again");
}

io::Task<void> ClusterClients::expect_blob(Client& client, oci::Digest digest, io::Duration began, std::string how) {
  const std::size_t member = draw_member(client);
  Request<registry::BlobContent> get = [credentials = access(client), digest](registry::Registry& registry) {
    return registry.get_blob(credentials, mounts(), digest);
  };
  const auto read = co_await members_.call<Result<registry::BlobContent>>(member, std::move(get));
  if (!failed_with(read, ErrorCode::not_found) || world_.now() - began >= grace_) co_return;
  violation("P7 violated: " + client.label(member) + ": a blob that was " + how +
            " within the grace period is missing: " + digest.text());
}

// Checks that content cannot be read from a repository to which it was never pushed or mounted.
io::Task<void> ClusterClients::check_repository_isolation(Client& client) {
  if (images_.empty()) co_return;
  const Image image = drawn_from(images_, client.random).second;
  const oci::Digest& digest = image.digest;
  const auto repository = draw_repository(client);
  const auto credentials = access(client);
  for (const auto& [blob, content] : image.blobs) {
    if (offered_.contains(repository.text() + "@" + blob.text())) co_return;
    Request<registry::BlobHead> head = [credentials, repository, blob](registry::Registry& registry) {
      return registry.head_blob(credentials, repository, blob);
    };
    const std::size_t member = draw_member(client);
    const auto answer = co_await members_.call<Result<registry::BlobHead>>(member, std::move(head));
    // Another client may have pushed it in the meantime.
    if (!answer || !*answer || offered_.contains(repository.text() + "@" + blob.text())) continue;
    violation(client.label(member) + ": " + repository.text() +
              " serves a blob that was never pushed or mounted there: " + blob.text());
  }
  if (offered_.contains(repository.text() + "@" + digest.text())) co_return;
  const std::size_t member = draw_member(client);
  Request<registry::ManifestHead> head = [credentials, repository, digest](registry::Registry& registry) {
    return registry.head_manifest(credentials, repository, oci::Reference(digest));
  };
  const auto answer = co_await members_.call<Result<registry::ManifestHead>>(member, std::move(head));
  if (!answer || !*answer || offered_.contains(repository.text() + "@" + digest.text())) co_return;
  violation(client.label(member) + ": " + repository.text() +
            " serves a manifest that was never pushed there: " + digest.text());
}

// Repeats the final PUT, as a client does after a lost response. A finished session is remembered for one tick (H12).
// The tick is counted from when the first PUT `began`, because a paused member can delay the response indefinitely.
io::Task<void> ClusterClients::retry_final_put(Client& client, oci::RepositoryName repository, std::string session,
                                               oci::Digest digest, std::size_t member, io::Duration began) {
  const auto crashes = crashes_;
  const auto nothing = std::make_shared<io::MemorySource>(ConstBytes{});
  Request<void> finish = [credentials = access(client), repository, session, nothing,
                          digest](registry::Registry& registry) {
    return registry.finish_upload(credentials, repository, session, std::nullopt, *nothing, digest);
  };
  const auto again = co_await members_.call<Result<void>>(member, std::move(finish));
  const bool soon = world_.now() - began < grace_ / catalog::ticks_per_grace;
  if (!failed_with(again, ErrorCode::not_found) || !soon || crashes != crashes_) co_return;
  violation("P9 violated: " + client.label(member) +
            ": the retry of a successful PUT was rejected: " + describe(again->error()));
}

}  // namespace hansa::sim
