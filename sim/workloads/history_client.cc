#include "sim/workloads/history_client.h"

#include <utility>

#include "base/oci/attachment.h"
#include "extensions/history/purge.h"
#include "extensions/history/restorer.h"
#include "host/node/components.h"
#include "registry/auth/local_operator.h"
#include "sim/workloads/fault_loop.h"
#include "sim/workloads/read_blob.h"

namespace hansa::sim {
namespace {

constexpr io::Duration longest_history_grace = std::chrono::seconds(4);
constexpr int graces_until_collected = 4;  // A manifest, its tombstone and its files, and a reserve.
constexpr int deletion_attempts = 3;
constexpr std::size_t history_rounds = 2;

oci::RepositoryName kept_repository() {
  return *oci::RepositoryName::parse("kept/app");
}

struct SimHistory final : node::Part, history::Owners {
  explicit SimHistory(node::Node& node)
      : manager(std::in_place, node.catalog(), history::Settings{.max_changes = few_changes}) {
    manager->set_owners(*this);
  }
  void release() override { manager.reset(); }
  Result<std::optional<history::Terms>> terms_of(catalog::Snapshot&, std::string_view group) const override {
    const bool keeps = group == catalog::history_group_of(kept_repository().text());
    return std::optional(history::Terms{.keep_for = std::chrono::days(keeps ? 14 : 0)});
  }
  Result<bool> manages(catalog::Snapshot&, const auth::Access&, std::string_view) const override { return true; }

  std::optional<history::Manager> manager;
};

history::Manager& manager_of(node::Node& node) {
  return *node::part_of<SimHistory>(node).manager;
}

io::Task<Result<void>> push_with_blobs(node::Node& node, const Image& image, oci::Reference reference) {
  for (const auto& [digest, content] : image.blobs) {
    if (!image.children.empty()) break;
    io::MemorySource bytes(as_bytes(content));
    HANSA_CO_RETURN_IF_ERROR(co_await node.registry().push_blob(client(), kept_repository(), digest, bytes));
  }
  registry::ManifestPush push;
  push.reference = std::move(reference);
  push.media_type = image.type;
  push.body = image.body;
  HANSA_CO_RETURN_IF_ERROR(co_await node.registry().put_manifest(client(), kept_repository(), std::move(push)));
  co_return {};
}

// A stale view proves nothing, so a barrier comes first.
io::Task<Result<void>> read_whole_image(node::Node& node, const Image& image, oci::Reference reference) {
  HANSA_CO_RETURN_IF_ERROR(co_await node.catalog().barrier());
  HANSA_CO_TRY(const auto manifest, co_await node.registry().get_manifest(client(), kept_repository(), reference));
  if (*manifest.body != image.body) co_return make_error(ErrorCode::not_found, "the tag has another image");
  for (const auto& [digest, content] : image.blobs) {
    HANSA_CO_TRY(const std::string bytes, co_await read_blob(node.registry(), client(), kept_repository(), digest));
    if (bytes != content) co_return make_error(ErrorCode::not_found, digest.text() + " has other content");
  }
  co_return {};
}

// Fails with ErrorCode::exists if the blob can be read after its deletion.
io::Task<Result<void>> delete_and_read_blob(node::Node& node, oci::Digest digest) {
  HANSA_CO_RETURN_IF_ERROR(co_await node.registry().delete_blob(client(), kept_repository(), digest));
  const auto head = co_await node.registry().head_blob(client(), kept_repository(), digest);
  if (head && !head->stale) co_return make_error(ErrorCode::exists, digest.text());
  co_return {};
}

// Fails with ErrorCode::unavailable if a step has failed.
io::Task<Result<void>> restore_on(node::Node& node, history::RestoreRequest request) {
  const history::Caller caller{.access = auth::local_operator().access, .admin = true};
  history::Restorer restorer({node.catalog(), node.components().plane, node.registry(), node.components().hooks},
                             manager_of(node), caller, request);
  HANSA_CO_TRY(const answers::RestorePage answer, co_await restorer.run());
  for (const answers::RestoreItem& item : answer.items) {
    if (!item.reason.empty()) co_return make_error(ErrorCode::unavailable, item.reason);
  }
  co_return {};
}

io::Task<Result<void>> restore_all_on(node::Node& node, std::vector<history::RestoreRequest> requests) {
  for (const history::RestoreRequest& request : requests) HANSA_CO_RETURN_IF_ERROR(co_await restore_on(node, request));
  co_return {};
}

io::Task<Result<void>> purge_on(node::Node& node, std::optional<oci::Digest> digest) {
  const history::Caller caller{.access = auth::local_operator().access, .admin = true};
  const history::PurgeRequest request{.repository = kept_repository(), .digest = std::move(digest)};
  HANSA_CO_RETURN_IF_ERROR(co_await history::purge(manager_of(node), caller, request));
  co_return {};
}

oci::Tag signature_tag_of(const Image& image) {
  return *oci::attachment_tag(image.digest, oci::signature_suffix);
}

}  // namespace

void add_history(node::Options& options) {
  options.parts.emplace_back([](node::Node& node) { return std::make_unique<SimHistory>(node); });
}

io::Task<Result<void>> trim_history(node::Node& node) {
  return manager_of(node).trim();
}

HistoryClient::HistoryClient(World& world, io::Duration grace, Send send,
                             std::function<void(const std::string&)> violation)
    : grace_(grace),
      send_(std::move(send)),
      violation_(std::move(violation)),
      random_(world.random("history")),
      rounds_(grace <= longest_history_grace && random_.one_in(3) ? history_rounds : 0) {}

// The content is unique, so that neither another client's references nor its corrupted blobs affect it.
HistoryClient::SignedIndex& HistoryClient::draw_index() {
  SignedIndex& one = indexes_.emplace_back();
  one.tag = *oci::Tag::parse("v" + std::to_string(indexes_.size()));
  one.children = {draw_unique_image(random_), draw_unique_image(random_)};
  one.index = make_index(one.children[0], one.children[1]);
  one.signature = draw_unique_image(random_);
  one.referrer = draw_unique_image(random_);
  const Image& subject = random_.one_in(2) ? one.index : one.children[0];
  one.referrer.body.insert(one.referrer.body.size() - 1, R"(,"subject":)" + descriptor(subject.type, subject.body));
  one.referrer.digest = sha256(one.referrer.body);
  return one;
}

io::Task<bool> HistoryClient::push(const Image& image, oci::Reference reference) {
  Action action = [image, reference](node::Node& node) { return push_with_blobs(node, image, reference); };
  co_return succeeded(co_await send(std::move(action)));
}

io::Task<bool> HistoryClient::push_all(const SignedIndex& one) {
  for (const Image& child : one.children) {
    if (!co_await push(child, child.digest)) co_return false;
  }
  if (!co_await push(one.index, one.tag)) co_return false;
  if (!co_await push(one.referrer, one.referrer.digest)) co_return false;
  co_return co_await push(one.signature, signature_tag_of(one.index));
}

io::Task<Answer<void>> HistoryClient::read_all(const SignedIndex& one) {
  const std::vector<std::pair<const Image*, oci::Reference>> parts = {
      {&one.index, one.tag}, {&one.referrer, one.referrer.digest}, {&one.signature, signature_tag_of(one.index)}};
  for (const auto& part : parts) {
    Action action = [part](node::Node& node) { return read_whole_image(node, *part.first, part.second); };
    Answer<void> answer = co_await send(std::move(action));
    if (!succeeded(answer)) co_return answer;
  }
  co_return Result<void>{};  // An empty answer would mean that the node did not respond.
}

io::Task<void> HistoryClient::remove(SignedIndex& one, oci::Reference reference) {
  Action action = [reference](node::Node& node) {
    return node.registry().delete_manifest(client(), kept_repository(), reference);
  };
  for (int attempt = 0; attempt < deletion_attempts; ++attempt) {
    const Answer<void> answer = co_await send(action);
    if (succeeded(answer) || refused(answer)) co_return;
    one.settled = false;
  }
}

io::Task<void> HistoryClient::destroy(SignedIndex& one) {
  one.referrer_deleted = random_.one_in(2);
  if (one.referrer_deleted) co_await remove(one, one.referrer.digest);
  one.signature_deleted = random_.one_in(2);
  if (one.signature_deleted) co_await remove(one, one.signature.digest);
  if (random_.one_in(3)) {
    if (!co_await push(draw_unique_image(random_), one.tag)) one.settled = false;
  } else if (random_.one_in(2)) {
    co_await remove(one, one.tag);
  }
  if (random_.one_in(2)) co_return;
  co_await remove(one, one.index.digest);
  const Image& child = one.children[random_.below(one.children.size())];
  co_await remove(one, child.digest);
  Action action = [digest = child.config](node::Node& node) { return delete_and_read_blob(node, digest); };
  const Answer<void> answer = co_await send(std::move(action));
  if (failed_with(answer, ErrorCode::exists)) violation_("P8 violated: a deleted blob of a kept image can be read");
  if (!succeeded(answer) && !refused(answer)) one.settled = false;
}

io::Task<void> HistoryClient::restore(SignedIndex& one, bool must_succeed) {
  std::vector<history::RestoreRequest> requests = {
      {.repository = kept_repository(), .tag = one.tag, .digest = one.index.digest}};
  // An attachment that was deleted before its image counts as withdrawn, and returns only if it is named.
  if (one.referrer_deleted) requests.push_back({.repository = kept_repository(), .digest = one.referrer.digest});
  if (one.signature_deleted) {
    requests.push_back(
        {.repository = kept_repository(), .tag = signature_tag_of(one.index), .digest = one.signature.digest});
  }
  Action action = [requests](node::Node& node) { return restore_all_on(node, requests); };
  Answer<void> answer = co_await send(std::move(action));
  const bool restored = succeeded(answer);
  if (restored) answer = co_await read_all(one);
  if (succeeded(answer) || !(must_succeed || (restored && refused(answer)))) co_return;
  violation_("P7 violated: the kept image " + one.tag.text() +
             " was not restored completely: " + (answer ? describe(answer->error()) : "no response"));
}

io::Task<void> HistoryClient::prepare() {
  while (indexes_.size() < rounds_) {
    SignedIndex& one = draw_index();
    if (co_await push_all(one)) one.promised = succeeded(co_await read_all(one));
  }
}

io::Task<void> HistoryClient::run() {
  const auto pause = [this] { return io::Duration(random_.below(static_cast<std::uint64_t>((2 * grace_).count()))); };
  while (destroyed_ < indexes_.size()) {
    SignedIndex& one = indexes_[destroyed_++];
    if (!one.promised) continue;
    co_await destroy(one);
    if (!co_await io::sleep_for(pause())) co_return;
    co_await send(trim_history);
    if (one.settled && random_.one_in(3)) co_await restore(one, false);
    if (!random_.one_in(4)) continue;
    one.promised = false;
    Action purge = [digest = one.index.digest](node::Node& node) { return purge_on(node, digest); };
    co_await send(std::move(purge));
  }
}

io::Task<void> HistoryClient::check() {
  if (!std::ranges::any_of(indexes_, &SignedIndex::promised)) co_return;
  if (!co_await io::sleep_for(graces_until_collected * grace_)) co_return;
  for (SignedIndex& one : indexes_) {
    if (one.promised) co_await restore(one, true);
  }
}

io::Task<void> HistoryClient::remove_all() {
  for (SignedIndex& one : indexes_) {
    co_await remove(one, one.tag);
    co_await remove(one, signature_tag_of(one.index));
    co_await remove(one, one.referrer.digest);  // It stays if it arrived after its subject was collected.
  }
  Action purge = [](node::Node& node) { return purge_on(node, std::nullopt); };
  if (!indexes_.empty()) co_await send(std::move(purge));
}

}  // namespace hansa::sim
