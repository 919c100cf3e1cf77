#include "host/admin/node_routes.h"

#include <fmt/core.h>

#include <optional>
#include <utility>

#include "base/bytes.h"
#include "base/io/problems.h"
#include "base/size_text.h"
#include "host/admin/operations.h"
#include "host/api/admin/serve.h"
#include "host/node/components.h"
#include "host/node/space_advice.h"

namespace hansa::admin {
namespace {

std::function<void(const std::string&)> items_of(api::Progress& progress) {
  return [&progress](const std::string& line) { progress.add(line); };
}

api::Reply<answers::CollectionResult> collect(node::Node& node, api::Progress& progress) {
  const node::Status before = node.status();
  HANSA_CO_RETURN_IF_ERROR(co_await node.collect());
  const node::Status after = node.status();
  for (const std::string& line : node::left_by_collection(node)) progress.add(line);
  for (const problems::Problem& problem : problems::current(node.components().ports.log, problems::Scope::node)) {
    if (problem.name == problems::named("objects_refused").name) progress.add("this node " + problem.text);
  }
  const std::uint64_t tags = after.expired_tags - before.expired_tags;
  const std::uint64_t records = after.swept_records - before.swept_records;
  const std::uint64_t blobs = after.swept_blobs - before.swept_blobs;
  std::string message =
      fmt::format("retention removed {}; garbage collection removed {}, {}", format_count(tags, "tag", "tags"),
                  format_count(records, "record", "records"),
                  after.bucket ? format_count(blobs, "object", "objects") : format_count(blobs, "file", "files"));
  if (after.members > 1 && !after.bucket && tags == 0 && records == 0) {
    message +=
        "; only one member at a time removes tags and records, so if you expected some, run this on the other members";
  }
  co_return answers::CollectionResult{.message = message, .tags = tags, .records = records, .blobs = blobs};
}

api::Reply<answers::CollectionResult> preview_collection(node::Node& node, api::Progress& progress) {
  HANSA_CO_RETURN_IF_ERROR(co_await node.collect_dry_run(items_of(progress)));
  co_return answers::CollectionResult{
      .message =
          "dry run: nothing was removed; content that only the listed items reference would be removed in "
          "later cycles, each after its own grace period"};
}

api::Reply<answers::CollectionResult> undo_collection(node::Node& node, std::optional<oci::RepositoryName> only,
                                                      api::Progress& progress) {
  HANSA_CO_TRY(const auto done, co_await node.undo_collection(std::move(only), items_of(progress)));
  const std::string message =
      fmt::format("restored {}, {}, {}; not restorable: {}", format_count(done.manifests, "manifest", "manifests"),
                  format_count(done.tags, "tag", "tags"), format_count(done.files, "file", "files"), done.impossible);
  co_return answers::CollectionResult{.message = message,
                                      .tags = done.tags,
                                      .manifests = done.manifests,
                                      .files = done.files,
                                      .impossible = done.impossible};
}

api::Reply<answers::CollectionResult> preview_undo(node::Node& node, std::optional<oci::RepositoryName> only,
                                                   api::Progress& progress) {
  HANSA_CO_TRY(const auto found, co_await node.undo_dry_run(std::move(only), items_of(progress)));
  const std::string message = fmt::format(
      "dry run: would restore {} and {}, unless their blobs were deleted; a manifest without a tag is "
      "collected again after its grace period",
      format_count(found.manifests, "manifest", "manifests"), format_count(found.tags, "tag", "tags"));
  co_return answers::CollectionResult{.message = message, .tags = found.tags, .manifests = found.manifests};
}

api::Reply<answers::ScrubResult> scrub(node::Node& node, std::uint64_t rate, api::Progress& progress) {
  const auto update = [&progress](const blob::ScrubReport& now) {
    progress.update(json_of(answers::ScrubProgress{.checked = now.checked, .checked_bytes = now.checked_bytes}));
  };
  HANSA_CO_TRY(const auto report, co_await node.scrub(update, rate));
  co_return describe_scrub(report, node.status().bucket.has_value());
}

using CollectionWork = api::LongWork<answers::CollectionResult>;

Result<CollectionWork> prepare_collection(node::Node& node, api::AdminCall& call, requests::GarbageCollection request) {
  call.audit("gc_requested", "*", request.dry_run ? "dry run" : "");
  return CollectionWork(std::bind_front(request.dry_run ? preview_collection : collect, std::ref(node)));
}

Result<CollectionWork> prepare_undo(node::Node& node, api::AdminCall& call, const requests::CollectionUndo& request) {
  const auto& only = request.repository;
  call.audit("gc_undo_requested", only ? only->text() : "*", request.dry_run ? "dry run" : "");
  return CollectionWork(std::bind_front(request.dry_run ? preview_undo : undo_collection, std::ref(node), only));
}

Result<api::LongWork<answers::ScrubResult>> prepare_scrub(node::Node& node, api::AdminCall&, requests::Scrub request) {
  return api::LongWork<answers::ScrubResult>(std::bind_front(scrub, std::ref(node), request.bytes_per_second));
}

api::Reply<answers::MayStop> check_may_stop(node::Node& node, api::AdminCall&, requests::MemberToStop request) {
  const node::Operation operation{.kind = node::Operation::Kind::may_stop, .member = std::move(request.member)};
  HANSA_CO_TRY(const std::string answer, co_await node.cluster_operation(operation));
  co_return read_answer<answers::MayStop>(parse_json(answer));
}

// An unknown operation is an unknown path, and gets 404 rather than the 400 of a wrong field.
Result<void> check_operation_exists(const api::AdminCall& call) {
  const auto parsed = node::parse_operation(call.parameter, "");
  if (!parsed && parsed.error().code == ErrorCode::not_found) return parsed.error();
  return {};
}

api::Reply<answers::OperationMessage> change_cluster(node::Node& node, api::AdminCall&,
                                                     requests::ClusterOperation request) {
  auto argument = &requests::ClusterOperation::member;
  auto other = &requests::ClusterOperation::count;
  if (request.operation == "replicas") std::swap(argument, other);
  if (request.*other) co_return invalid_field(json_name(other), "does not apply to " + request.operation);
  HANSA_CO_TRY(node::Operation operation, node::parse_operation(request.operation, (request.*argument).value_or("")));
  HANSA_CO_TRY(const std::string message, co_await node.cluster_operation(std::move(operation)));
  co_return answers::OperationMessage{message};
}

api::Reply<answers::JoinUrl> issue_join_url(const MakeJoinUrl& join_url, api::AdminCall&) {
  HANSA_CO_TRY(const std::string url, join_url());
  co_return answers::JoinUrl{url};
}

// Passes no barrier, so that the operator can also inspect a node during an outage.
api::Reply<answers::StoredRecord> show_stored_record(node::Node& node, api::AdminCall&, requests::RecordKey request) {
  const std::string& key = request.key;
  HANSA_CO_TRY(const auto record, node.catalog().read(&catalog::Snapshot::get, key));
  if (record == nullptr) {
    co_return make_error(
        ErrorCode::not_found,
        "no record has the key " + key + " on this node; a key is like tag/team/app:v1, without etcd's prefix");
  }
  answers::StoredRecord answer{
      .key = key, .create_revision = record->create, .mod_revision = record->mod, .version = record->version};
  if (Json value = parse_json(record->value); !value.is_discarded()) {
    answer.value.emplace(std::move(value));
  } else {
    answer.hex = hex_encode(as_bytes(record->value));
  }
  co_return answer;
}

}  // namespace

answers::ScrubResult describe_scrub(const blob::ScrubReport& report, bool on_bucket) {
  answers::ScrubResult result{{.checked = report.checked, .checked_bytes = report.checked_bytes}};
  for (const oci::Digest& digest : report.corrupt) result.corrupt.push_back(digest.text());
  for (const oci::Digest& digest : report.unreadable) result.unreadable.push_back(digest.text());
  for (const oci::Digest& digest : report.first_missing) result.first_missing.push_back(digest.text());
  result.missing = report.missing;
  result.unlisted = report.unlisted;
  result.on_bucket = on_bucket;
  return result;
}

std::vector<api::Route> node_routes(node::Node& node, MakeJoinUrl join_url) {
  const auto on_node = [&node](auto handler) { return std::bind_front(handler, std::ref(node)); };
  return {api::serve(operations::collect_garbage, on_node(prepare_collection)),
          api::serve(operations::undo_collection, on_node(prepare_undo)),
          api::serve(operations::scrub, on_node(prepare_scrub)),
          api::serve(operations::may_stop, on_node(check_may_stop)),
          api::serve(operations::run_cluster_operation, on_node(change_cluster), check_operation_exists),
          api::serve(operations::show_record, on_node(show_stored_record)),
          api::serve(operations::create_join_url, std::bind_front(issue_join_url, std::move(join_url)))};
}

}  // namespace hansa::admin
