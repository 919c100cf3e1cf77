// Less common client operations of PushPull: resuming uploads after a restart, deleting a manifest with more tags than
// one commit can remove, racing pushes and deletes, deleting blobs of a deleted manifest, and reading ranges of a
// corrupt file.
#include "base/io/wait.h"
#include "sim/workloads/push_pull.h"

namespace hansa::sim {
namespace {

constexpr std::uint64_t longest_upload = 5 * kPage;  // Lets a power failure lose some pages and keep others.
constexpr std::uint64_t max_race_delay_us = 12'000;  // Maximum delay of a racing request, about the duration of a push.
constexpr std::size_t tags_per_group = 130;          // Exceeds catalog::max_tags_per_commit.
constexpr std::size_t max_tag_groups = 1;            // Per client.
constexpr int pulls_per_group = 8;
constexpr int corrupt_range_reads = 4;

std::string group_tag(std::uint64_t tag_group, std::uint64_t n) {
  return "c" + std::to_string(tag_group) + "-" + std::to_string(n);
}

// Reads a range as a 206 response would. The result is shorter at the end of the blob.
io::Task<Result<std::string>> read_range(registry::Registry& registry, auth::Access credentials,
                                         oci::RepositoryName name, oci::Digest digest, registry::BlobPull range) {
  HANSA_CO_TRY(const auto blob,
               co_await registry.get_blob(std::move(credentials), std::move(name), std::move(digest), range));
  std::string bytes(range.length, '\0');
  const Bytes out(reinterpret_cast<std::byte*>(bytes.data()), bytes.size());
  HANSA_CO_TRY(const std::size_t got, co_await blob.reader->read(range.offset, out));
  bytes.resize(got);
  co_return bytes;
}

}  // namespace

// ---- uploads across restarts ------------------------------------------------------------------------------------

io::Task<void> PushPull::leave_upload(Client& client) {
  const auto incarnation = node_.incarnation();
  const auto power_cuts = power_cuts_;
  auto begun = co_await node_.registry().begin_upload(access(client), client.repository, oci::Algorithm::sha256);
  if (!begun || !still_running(incarnation)) co_return;
  const std::string content = client.random.hex(1 + client.random.below(longest_upload / 2));
  const std::size_t sent = client.random.one_in(2) ? content.size() : client.random.below(content.size());
  io::MemorySource source(as_bytes(content).first(sent));
  auto appended =
      co_await node_.registry().append_upload(access(client), client.repository, begun->session, std::nullopt, source);
  if (!appended || !still_running(incarnation)) co_return;
  client.unfinished.push_back({.session = begun->session, .content = content, .power_cuts = power_cuts});
}

// Repeats the final PUT, as a client does after a lost response. A finished session is remembered for one tick (H12).
// The tick is counted from when the first PUT `began`, because its response can be delayed beyond the grace period.
io::Task<void> PushPull::retry_final_put(Client& client, std::string session, oci::Digest digest, io::Duration began) {
  const auto incarnation = node_.incarnation();
  io::MemorySource nothing(ConstBytes{});
  const auto again = co_await node_.registry().finish_upload(access(client), client.repository, std::move(session),
                                                             std::nullopt, nothing, std::move(digest));
  const bool soon = world_.now() - began < options_.grace / static_cast<int>(catalog::ticks_per_grace);
  if (again || again.error().code != ErrorCode::not_found || !still_running(incarnation) || !soon) co_return;
  violation(client, "P9 violated: the retry of a successful PUT was rejected: " + describe(again.error()));
}

// Resumes an upload at the offset that the node reports. A power failure may lose unfinished data, but an upload that
// succeeds must have the right content (H12).
io::Task<void> PushPull::resume_upload(Client& client) {
  if (client.unfinished.empty()) co_return;
  const auto incarnation = node_.incarnation();
  const Unfinished upload = client.unfinished.back();
  client.unfinished.pop_back();
  auto& registry = node_.registry();
  auto status = co_await registry.upload_status(access(client), client.repository, upload.session);
  if (!status || !still_running(incarnation)) co_return;
  if (status->received > upload.content.size()) {
    violation(client, "an upload has more bytes than were sent");
    co_return;
  }
  const std::uint64_t size = upload.content.size();
  std::optional<registry::ChunkRange> range;
  if (status->received < size) range = {.first = status->received, .last = size - 1};
  io::MemorySource rest(as_bytes(upload.content).subspan(status->received));
  const auto digest = sha256(upload.content);
  auto done = co_await registry.finish_upload(access(client), client.repository, upload.session, range, rest, digest);
  if (!still_running(incarnation)) co_return;
  if (!done && done.error().code == ErrorCode::invalid && upload.power_cuts == power_cuts_) {
    violation(client, "P12 violated: an upload lost data without a power failure: " + describe(done.error()));
  }
  if (!done) co_return;
  ++acknowledged_;
  Image alone;
  alone.blobs.emplace(digest, upload.content);
  co_await check_image(client, std::move(alone));
}

// ---- a manifest with more tags than one commit removes (H13) --------------------------------------------------------

io::Task<void> PushPull::push_many_tags(Client& client) {
  if (client.tag_groups == max_tag_groups || !client.random.one_in(2)) co_return;
  const auto tag_group = client.tag_groups++;
  const Image image = draw_image(client.random);
  const bool present = co_await push_blobs(client, image);
  if (!present) co_return;
  client.images.insert_or_assign(image.digest, image);
  for (std::size_t first = 0; first < tags_per_group; first += registry::max_tags_per_push) {
    std::vector<oci::Tag> tags;
    for (std::size_t n = first; n < tags_per_group && tags.size() < registry::max_tags_per_push; ++n) {
      tags.push_back(*oci::Tag::parse(group_tag(tag_group, n)));
      possible_of(client, tags.back().text()).insert(image.digest);
    }
    const bool pushed = co_await put_by_digest(client, image, tags);
    if (!pushed) co_return;
    for (const auto& tag : tags) possible_of(client, tag.text()) = {image.digest};
  }
  const bool gone = co_await delete_image(client, image.digest);
  if (!gone) co_return;
  co_await pull_many_tags(client, tag_group);
  // Pushing the manifest again must not bring back its tags. The push may be rejected if its blobs have been collected.
  if (!client.random.one_in(2)) co_return;
  const bool again = co_await put_by_digest(client, image, {});
  if (again) co_await pull_many_tags(client, tag_group);
}

io::Task<void> PushPull::pull_many_tags(Client& client, std::uint64_t tag_group) {
  const auto incarnation = node_.incarnation();
  for (int i = 0; i < pulls_per_group; ++i) {
    co_await pull(client, group_tag(tag_group, client.random.below(tags_per_group)));
    if (!still_running(incarnation)) co_return;
  }
}

// ---- races ------------------------------------------------------------------------------------------------------

// Races the push of a manifest with the DELETE of something that it references. At least one must be rejected (H5).
// The exception is a child that is deleted first, because the index is then accepted as a sparse one.
io::Task<void> PushPull::race(Client& client) {
  const auto incarnation = node_.incarnation();
  Image whole;
  std::vector<Image> parts;
  const bool delete_child = client.random.one_in(2);
  bool ready = false;
  if (delete_child) {
    ready = co_await push_parts(client, parts);
    if (ready) whole = make_index(parts[0], parts[1]);
  } else {
    whole = draw_image(client.random);
    ready = co_await push_blobs(client, whole);
  }
  if (!ready || !still_running(incarnation)) co_return;
  const oci::Digest needed = delete_child ? parts.front().digest : whole.config;
  bool pushed = false;
  bool deleted = false;
  io::TaskContext& context = co_await io::current_context();
  io::TaskScope scope(context.executor());
  scope.spawn("racing push", put_racing(client, whole, &pushed));
  scope.spawn("racing delete", delete_racing(client, needed, delete_child, &pushed, &deleted));
  co_await scope.join();
  if (!still_running(incarnation) || !pushed || !deleted) co_return;
  violation(client, "P2 violated: both a manifest push and the DELETE of its reference succeeded: " + needed.text());
}

io::Task<void> PushPull::put_racing(Client& client, const Image& image, bool* done) {
  auto slept = co_await io::sleep_for(std::chrono::microseconds(client.random.below(max_race_delay_us)));
  if (slept) *done = co_await put_by_digest(client, image, {});
}

io::Task<void> PushPull::delete_racing(Client& client, oci::Digest digest, bool manifest, const bool* pushed,
                                       bool* done) {
  const auto incarnation = node_.incarnation();
  auto slept = co_await io::sleep_for(std::chrono::microseconds(client.random.below(2 * max_race_delay_us)));
  if (!slept || !still_running(incarnation)) co_return;
  const bool may_come_first = manifest && !*pushed;
  Result<void> answer;
  if (manifest) {
    answer = co_await node_.registry().delete_manifest(access(client), client.repository, oci::Reference(digest));
  } else {
    answer = co_await node_.registry().delete_blob(access(client), client.repository, digest);
  }
  *done = answer && !may_come_first && still_running(incarnation);
}

// ---- blobs of deleted manifests ---------------------------------------------------------------------------------

// Deletes the config blob of a just-deleted image, which no other image uses. The manifest's tombstone must neither
// block the DELETE nor keep the blob visible (H14).
io::Task<void> PushPull::delete_unneeded(Client& client, const Image& image) {
  const auto incarnation = node_.incarnation();
  auto& registry = node_.registry();
  auto done = co_await registry.delete_blob(access(client), client.repository, image.config);
  if (!still_running(incarnation)) co_return;
  if (!done && done.error().code == ErrorCode::referenced) {
    violation(client, "P8 violated: the DELETE of an unreferenced blob was rejected: " + describe(done.error()));
  }
  if (!done && done.error().code != ErrorCode::not_found) co_return;
  auto head = co_await registry.head_blob(access(client), client.repository, image.config);
  if (!still_running(incarnation)) co_return;
  if (head) violation(client, "P8 violated: HEAD reports a deleted blob: " + image.config.text());
  auto read = co_await registry.get_blob(access(client), client.repository, image.config);
  if (read && still_running(incarnation))
    violation(client, "P8 violated: a deleted blob can still be read: " + image.config.text());
}

// ---- corruption -------------------------------------------------------------------------------------------------

// Reads ranges with and without the corrupt byte. Each must return the right bytes or fail (P4). A push must repair the
// blob.
io::Task<void> PushPull::check_corrupted_blob(const CorruptedBlob& corrupted) {
  Client& client = *corrupted.client;
  const std::uint64_t size = corrupted.content.size();
  const int reads = client.random.one_in(2) ? corrupt_range_reads : 0;  // Sometimes the push comes before any read.
  for (int i = 0; i < reads; ++i) {
    const bool with = client.random.one_in(2);
    const std::uint64_t first = with ? corrupted.at - client.random.below(corrupted.at + 1) : client.random.below(size);
    const std::uint64_t least = with ? corrupted.at - first + 1 : 1;
    registry::BlobPull range;
    range.offset = first;
    range.length = client.random.between(least, size - first);
    const auto got = co_await read_range(node_.registry(), access(client), client.repository, corrupted.digest, range);
    if (got && *got != corrupted.content.substr(range.offset, range.length)) {
      violation(client, "P4 violated: a range of a corrupt blob returned wrong bytes");
    }
  }
  const bool healed = co_await upload(client, corrupted.digest, corrupted.content);
  if (!healed) {
    violation(client, "P4 violated: a push did not repair a corrupt blob");
    co_return;
  }
  Image alone;
  alone.blobs.emplace(corrupted.digest, corrupted.content);
  co_await check_image(client, std::move(alone));
}

}  // namespace hansa::sim
