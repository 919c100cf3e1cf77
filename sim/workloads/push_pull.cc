#include "sim/workloads/push_pull.h"

#include "base/io/wait.h"

namespace hansa::sim {
namespace {

// Maximum delay between the blobs and the manifest; less than the grace period.
constexpr std::uint64_t slowest_client_ms = 3500;

io::Task<Answer<void>> send_to(SimNode& node, HistoryClient::Action action) {
  const auto incarnation = node.incarnation();
  if ((co_await io::current_context()).cancelled()) co_return std::nullopt;
  Result<void> result = co_await action(node.node());
  co_return incarnation == node.incarnation() ? Answer<void>(std::move(result)) : std::nullopt;
}

}  // namespace

PushPull::PushPull(World& world, SimNode& node, PushPullOptions options)
    : world_(world),
      node_(node),
      options_(options),
      random_(world.random("workload")),
      process_random_(world.random("process")),
      history_(
          world, options.grace,
          [&node](SimRandom&, HistoryClient::Action action) { return send_to(node, std::move(action)); },
          [this](const std::string& what) { violations_.push_back(what); }) {
  for (std::size_t i = 0; i < options_.clients; ++i) {
    const std::string text = "team/app" + std::to_string(i);
    clients_.emplace_back(i, *oci::RepositoryName::parse(text), world.seed());
  }
}

auth::Access PushPull::access(const Client& client) const {
  return {auth::Identity{.user = "client" + std::to_string(client.number), .groups = {}}, auth::allow_everything()};
}

void PushPull::violation(const Client& client, const std::string& what) {
  violations_.push_back(client.repository.text() + ": " + what);
  node_.log().error(violations_.back());
  world_.note("violation");
}

// ---- operations -------------------------------------------------------------------------------------------------

io::Task<bool> PushPull::push_blob(Client& client, oci::Digest digest, const std::string& content) {
  const auto incarnation = node_.incarnation();
  auto& registry = node_.registry();
  auto head = co_await registry.head_blob(access(client), client.repository, digest);
  if (!still_running(incarnation)) co_return false;
  if (head) co_return true;  // The HEAD protects the blob for a grace period (P7).
  co_return co_await upload(client, std::move(digest), content);
}

io::Task<bool> PushPull::upload(Client& client, oci::Digest digest, const std::string& content) {
  const auto incarnation = node_.incarnation();
  auto& registry = node_.registry();
  auto begun = co_await registry.begin_upload(access(client), client.repository, oci::Algorithm::sha256);
  if (!begun || !still_running(incarnation)) co_return false;
  const std::size_t cut = client.random.below(content.size() + 1);
  io::MemorySource first(as_bytes(content).first(cut));
  auto appended =
      co_await registry.append_upload(access(client), client.repository, begun->session, std::nullopt, first);
  if (!appended || !still_running(incarnation)) co_return false;
  io::MemorySource rest(as_bytes(content).subspan(cut));
  const io::Duration began = world_.now();
  auto done =
      co_await registry.finish_upload(access(client), client.repository, begun->session, std::nullopt, rest, digest);
  if (!done || !still_running(incarnation)) co_return false;
  ++acknowledged_;
  if (client.random.one_in(4)) co_await retry_final_put(client, begun->session, digest, began);
  co_return still_running(incarnation);
}

io::Task<bool> PushPull::push_blobs(Client& client, const Image& image) {
  for (const auto& [digest, content] : image.blobs) {
    const bool pushed = co_await push_blob(client, digest, content);
    if (!pushed) co_return false;
  }
  co_return true;
}

// `began` is the time at which the client started to push the first blob.
io::Task<void> PushPull::push_tagged(Client& client, Image image, io::Duration began) {
  const auto incarnation = node_.incarnation();
  const std::string tag = pick_tag(client);
  client.images.insert_or_assign(image.digest, image);
  // An index that arrives after the grace period is accepted although its parts may have been collected.
  client.images.at(image.digest).may_be_sparse = !image.children.empty();
  client.erased.erase(image.digest);
  registry::ManifestPush push{.reference = *oci::Tag::parse(tag),
                              .tags = {},
                              .media_type = std::string(image.type),
                              .body = image.body,
                              .if_match = std::nullopt};
  auto& possible = possible_of(client, tag);
  possible.insert(image.digest);  // Until the response arrives, the old and the new value are both possible.
  auto pushed = co_await node_.registry().put_manifest(access(client), client.repository, std::move(push));
  if (!still_running(incarnation)) co_return;
  node_.log().info("push", {{"repository", client.repository.text()},
                            {"tag", tag},
                            {"digest", image.digest.text()},
                            {"error", pushed ? std::string() : describe(pushed.error())}});
  if (pushed) {
    possible = {image.digest};
    ++acknowledged_;
    if (image.children.empty() || world_.now() - began >= options_.grace) co_return;
    client.images.at(image.digest).may_be_sparse = false;
    co_await check_image(client, image);
  } else if (pushed.error().code == ErrorCode::missing_reference && world_.now() - began < options_.grace) {
    violation(client,
              "P7 violated: content acknowledged within the grace period is missing: " + pushed.error().message);
  }
}

io::Task<void> PushPull::push_image(Client& client) {
  Image image = draw_image(client.random);
  const auto incarnation = node_.incarnation();
  const auto began = world_.now();
  const bool pushed = co_await push_blobs(client, image);
  if (!pushed) co_return;
  if (client.random.below(3) == 0) {
    // Simulates a slow client. Blobs that were pushed or confirmed by HEAD must stay for the grace period (P7).
    auto slept = co_await io::sleep_for(std::chrono::milliseconds(client.random.below(slowest_client_ms)));
    if (!slept || !still_running(incarnation)) co_return;
  }
  co_await push_tagged(client, std::move(image), began);
}

io::Task<bool> PushPull::put_by_digest(Client& client, const Image& image, std::vector<oci::Tag> tags) {
  const auto incarnation = node_.incarnation();
  client.erased.erase(image.digest);
  registry::ManifestPush push{.reference = image.digest,
                              .tags = std::move(tags),
                              .media_type = std::string(image.type),
                              .body = image.body,
                              .if_match = std::nullopt};
  auto pushed = co_await node_.registry().put_manifest(access(client), client.repository, std::move(push));
  const bool done = pushed && still_running(incarnation);
  if (done) ++acknowledged_;
  co_return done;
}

// Pushes the parts of an index by digest without a tag, with pauses, as a multi-platform build does (H5).
io::Task<bool> PushPull::push_parts(Client& client, std::vector<Image>& parts) {
  const auto incarnation = node_.incarnation();
  for (int i = 0; i < 2; ++i) {
    const Image part = draw_image(client.random);
    const bool present = co_await push_blobs(client, part);
    if (!present) co_return false;
    const bool pushed = co_await put_by_digest(client, part, {});
    if (!pushed) co_return false;
    parts.push_back(part);
    auto slept = co_await io::sleep_for(std::chrono::milliseconds(client.random.below(slowest_client_ms / 2)));
    if (!slept || !still_running(incarnation)) co_return false;
  }
  co_return true;
}

io::Task<void> PushPull::push_index(Client& client) {
  std::vector<Image> parts;
  const auto began = world_.now();
  const bool ready = co_await push_parts(client, parts);
  if (ready) co_await push_tagged(client, make_index(parts[0], parts[1]), began);
}

io::Task<void> PushPull::delete_tag(Client& client) {
  const auto incarnation = node_.incarnation();
  const std::string tag = pick_tag(client);
  auto& possible = possible_of(client, tag);
  const bool surely_there = !possible.contains(std::nullopt);
  possible.insert(std::nullopt);
  oci::Reference reference = *oci::Tag::parse(tag);
  auto done = co_await node_.registry().delete_manifest(access(client), client.repository, reference);
  if (!still_running(incarnation)) co_return;
  if (done) {
    possible = {std::nullopt};
  } else if (done.error().code == ErrorCode::not_found) {
    if (surely_there) violation(client, "P1 violated: the DELETE of an acknowledged tag returned 404: " + tag);
    possible = {std::nullopt};
  }
}

io::Task<void> PushPull::delete_manifest(Client& client) {
  if (client.images.empty()) co_return;
  const auto at = static_cast<std::ptrdiff_t>(client.random.below(client.images.size()));
  const Image image = std::next(client.images.begin(), at)->second;
  const bool gone = co_await delete_image(client, image.digest);
  const bool alone = image.type == oci::media_type::image_manifest;
  if (gone && alone && client.random.one_in(2)) co_await delete_unneeded(client, image);
}

// Returns true if the manifest is now known to be absent.
io::Task<bool> PushPull::delete_image(Client& client, oci::Digest digest) {
  const auto incarnation = node_.incarnation();
  for (auto& [tag, possible] : client.tags) {
    if (possible.contains(digest)) possible.insert(std::nullopt);
  }
  auto done = co_await node_.registry().delete_manifest(access(client), client.repository, digest);
  if (!still_running(incarnation)) co_return false;
  if (!done && done.error().code != ErrorCode::not_found) co_return false;
  for (auto& [tag, possible] : client.tags) possible.erase(digest);
  client.erased.insert(digest);
  co_return true;
}

io::Task<void> PushPull::check_image(Client& client, Image image) {
  const auto incarnation = node_.incarnation();
  for (const auto& [digest, content] : image.blobs) {
    auto blob = co_await node_.registry().get_blob(access(client), client.repository, digest);
    if (!still_running(incarnation)) co_return;
    if (!blob) {
      if (is_fault(blob.error())) continue;  // An injected read error is not a data loss.
      if (image.may_be_sparse && blob.error().code == ErrorCode::not_found) continue;
      violation(client, "P2 violated: a blob that must exist cannot be read: " + describe(blob.error()));
      continue;
    }
    std::string got(blob->reader->size(), '\0');
    auto read = co_await blob->reader->read(0, Bytes(reinterpret_cast<std::byte*>(got.data()), got.size()));
    if (!still_running(incarnation)) co_return;
    if (read && got != content) violation(client, "P4 violated: wrong content for " + digest.text());
    if (!read && read.error().code == ErrorCode::corrupt)
      violation(client, "P1 violated: an acknowledged blob is corrupt");
  }
}

io::Task<void> PushPull::pull(Client& client, std::string tag) {
  const auto incarnation = node_.incarnation();
  auto& possible = possible_of(client, tag);
  oci::Reference reference = *oci::Tag::parse(tag);
  auto got = co_await node_.registry().get_manifest(access(client), client.repository, reference);
  if (!still_running(incarnation)) co_return;
  if (!got) {
    if (is_fault(got.error())) co_return;
    if (got.error().code != ErrorCode::not_found) {
      violation(client, "unexpected error from the pull of " + tag + ": " + describe(got.error()));
    } else if (!possible.contains(std::nullopt)) {
      violation(client, "P1 violated: the acknowledged tag " + tag + " is gone");
    }
    possible = {std::nullopt};
    co_return;
  }
  const oci::Digest digest = got->head.digest;
  if (sha256(*got->body) != digest) violation(client, "P4 violated: the body of a manifest does not match its digest");
  if (!possible.contains(digest))
    violation(client, "P3 violated: the tag " + tag + " points to an unexpected digest: " + digest.text());
  possible = {digest};
  const auto image = client.images.find(digest);
  if (image != client.images.end()) co_await check_image(client, image->second);
}

// Mounts another client's blob, which must then be readable regardless of what happens to its source.
io::Task<void> PushPull::mount(Client& client) {
  const Client& other = clients_[client.random.below(clients_.size())];
  if (other.images.empty()) co_return;
  const auto incarnation = node_.incarnation();
  const auto& blobs = other.images.begin()->second.blobs;
  const auto [digest, content] = *blobs.begin();
  std::optional<oci::RepositoryName> from;
  if (client.random.below(2) == 0) from = other.repository;
  auto mounted = co_await node_.registry().mount_blob(access(client), client.repository, digest, std::move(from));
  if (!mounted || !still_running(incarnation)) co_return;
  world_.note(*mounted ? "mounted" : "not mounted");
  if (!*mounted) co_return;
  Image alone;
  alone.blobs.emplace(digest, content);
  co_await check_image(client, std::move(alone));
}

// Checks that an acknowledged DELETE takes effect immediately (P8) and never removes a blob that a visible image needs.
io::Task<void> PushPull::delete_blob(Client& client) {
  if (client.images.empty()) co_return;
  const auto incarnation = node_.incarnation();
  const auto at = static_cast<std::ptrdiff_t>(client.random.below(client.images.size()));
  const oci::Digest digest = std::next(client.images.begin(), at)->second.blobs.begin()->first;
  auto done = co_await node_.registry().delete_blob(access(client), client.repository, digest);
  if (!done || !still_running(incarnation)) co_return;
  for (const auto& [tag, possible] : client.tags) {
    if (possible.size() != 1 || !possible.begin()->has_value()) continue;
    const Image& image = client.images.at(**possible.begin());
    if (!image.may_be_sparse && image.blobs.contains(digest)) {
      violation(client, "P2 violated: a DELETE removed a blob that the tag " + tag + " needs");
    }
  }
  auto read = co_await node_.registry().get_blob(access(client), client.repository, digest);
  if (read && still_running(incarnation))
    violation(client, "P8 violated: a deleted blob can still be read: " + digest.text());
}

io::Task<void> PushPull::client_loop(Client& client) {
  while (client.done < options_.operations && node_.running()) {
    const auto incarnation = node_.incarnation();
    switch (client.random.below(16)) {
      case 0: co_await delete_tag(client); break;
      case 1: co_await delete_manifest(client); break;
      case 2:
      case 3:
      case 4: co_await pull(client, pick_tag(client)); break;
      case 5: co_await leave_upload(client); break;
      case 6: co_await resume_upload(client); break;
      case 7: co_await mount(client); break;
      case 8: co_await delete_blob(client); break;
      case 9: co_await race(client); break;
      case 10: co_await push_many_tags(client); break;
      case 11:
      case 12: co_await push_index(client); break;
      default: co_await push_image(client); break;
    }
    ++client.done;
    if (!still_running(incarnation)) break;
    auto slept = co_await io::sleep_for(std::chrono::milliseconds(client.random.below(1500)));
    if (!slept || !still_running(incarnation)) break;
  }
}

}  // namespace hansa::sim
