#include <chrono>
#include <utility>

#include "base/io/http_retry.h"
#include "base/oci/import_tag.h"
#include "extensions/migrate/importer/destination.h"
#include "extensions/migrate/importer/operations.h"
#include "extensions/namespaces/answers.h"
#include "extensions/namespaces/operations.h"
#include "host/cli/responses.h"
#include "net/cloud/exchange.h"
#include "net/upstream/remote/blob_uploader.h"
#include "net/upstream/remote/documents.h"

namespace hansa::importer {
namespace {

namespace remote = upstream::remote;

constexpr std::size_t concurrent_import_uploads = 4;
// The pauses add up to about a minute, which covers the restart of a server or of a proxy.
constexpr io::RetryPolicy import_retries{.attempts = 30, .max_delay = std::chrono::seconds(5)};
constexpr io::Duration max_lookup_silence = std::chrono::minutes(1);
// A proxy that buffers a layer is silent while it passes the layer on.
constexpr io::Duration max_upload_silence = std::chrono::minutes(15);

io::HttpExchange exchange_for(const remote::Request& request, const cloud::Url& url) {
  io::HttpExchange exchange;
  exchange.method = request.method;
  exchange.url = url.text();
  exchange.headers = request.headers;
  exchange.headers.emplace_back("User-Agent", "hansa-import");  // "hansa" would count as a push mirror.
  // The registry then asks no upstream, and counts no HEAD as a pull.
  exchange.headers.emplace_back(upstream::via_header, upstream::stored_only_via);
  exchange.idle_timeout = request.open_upload ? max_upload_silence : max_lookup_silence;
  if (request.open_upload) {
    exchange.body = request.open_upload();
    exchange.body_size = request.upload_size;
  } else if (!request.body.empty()) {
    cloud::set_body(exchange, io::share_bytes(request.body));
  }
  return exchange;
}

// BlobUploader answers ErrorCode::too_large with smaller requests, which help only against the 413 of a proxy.
Error refusal_of_push(int status, const Json& body) {
  const Json& errors = json_member(body, "errors");
  const bool from_registry = errors.is_array() && !errors.empty();
  Error error = cli::refusal_of(status, from_registry ? errors.front() : Json());
  if (status == 413) error.code = from_registry ? ErrorCode::denied : ErrorCode::too_large;
  if (status == 416) error.code = ErrorCode::range;
  if (status == 507) error.code = ErrorCode::out_of_space;
  if (status != 412) return error;
  return make_error(ErrorCode::precondition,
                    "the tag already exists and was not changed; --overwrite would replace it");
}

bool is_refusal_by_cache(const Error& error) {
  return error.details && error.details->contains("refusedBy") && error.details->at("refusedBy") == "cache";
}

class RemoteDestination final : public Destination {
 public:
  RemoteDestination(cli::Client& client, io::Random& random, const remote::Address& address)
      : client_(client),
        random_(random),
        root_(address.root),
        uploader_(std::bind_front(&RemoteDestination::send, this), address) {}

  std::size_t max_concurrent_blobs() const override { return concurrent_import_uploads; }
  // Each tag has its own condition, and may be refused on its own.
  std::size_t max_tags_per_put() const override { return 1; }

  // Begins an upload and cancels it, because that needs no other right than the import itself.
  io::Task<Result<void>> admit(oci::RepositoryName repository) override {
    const std::string uploads = "blobs/uploads/";
    const auto begun = co_await send(remote::push_request("POST", repository, uploads));
    if (!begun) co_return is_refusal_by_cache(begun.error()) ? begun.error() : Result<void>();
    const std::string_view location = io::find_header(begun->headers, "Location").value_or("");
    const std::string_view path = location.substr(0, location.find('?'));
    const std::string session(path.substr(path.rfind('/') + 1));
    static_cast<void>(
        co_await send_once(remote::push_request("DELETE", repository, uploads + session)));  // It expires.
    co_return {};
  }

  io::Task<Result<bool>> put_blob(const oci::RepositoryName& repository, const SourceBlob& blob) override {
    Result<remote::Reply> present = make_error(ErrorCode::not_found, "the repository lacks the blob");
    if (!blob.is_missing)
      present = co_await send_once(remote::push_request("HEAD", repository, "blobs/" + blob.digest.text()));
    if (present) co_return false;
    HANSA_CO_TRY(const SourceFile file, co_await blob.open());
    remote::BlobUpload upload{.digest = blob.digest, .size = file.size};
    upload.prepare = [&file](std::uint64_t) -> io::Task<Result<remote::BlobUpload::Open>> { co_return file.from; };
    if (io::is_transient(present.error().code)) upload.mount_from = repository;  // It may have the blob after all.
    if (blob.mount_from) upload.mount_from = blob.mount_from;
    HANSA_CO_TRY(const bool was_mounted,
                 co_await io::with_retries({}, random_, [&] { return uploader_.put(repository, upload); }));
    co_return !was_mounted;
  }

  io::Task<Result<void>> put_manifest(const oci::RepositoryName& repository, SourceManifest manifest) override {
    const oci::Reference reference = manifest.tags.empty() ? oci::Reference(manifest.digest) : manifest.tags.front();
    // A registry computes SHA-256 for a manifest that is pushed by its tag.
    const bool by_digest = manifest.digest.algorithm() != oci::Algorithm::sha256;
    remote::Request request = remote::push_request(
        "PUT", repository, "manifests/" + (by_digest ? manifest.digest.text() : oci::to_string(reference)));
    request.headers = {{"Content-Type", manifest.media_type}};
    if (manifest.pushed) request.headers.emplace_back(oci::push_time_header, oci::to_string(*manifest.pushed));
    if (!manifest.imported_from.empty())
      request.headers.emplace_back(oci::imported_from_header, manifest.imported_from);
    request.body = std::move(manifest.body);
    if (!manifest.tags.empty() && by_digest) request.query = "?tag=" + oci::to_string(reference);
    const bool is_conditional = !manifest.tags.empty() && !by_digest && !manifest.overwrite && !manifest.replaces;
    if (manifest.replaces) request.headers.emplace_back("If-Match", '"' + manifest.replaces->text() + '"');
    if (is_conditional) request.headers.emplace_back("If-None-Match", "*");
    auto reply = co_await send(request);
    if (!reply) {
      // An earlier import, or an attempt whose answer was lost, may have done the same.
      const auto there = co_await resolve(repository, reference);
      if (there && *there == manifest.digest) co_return {};
      if (there || !is_conditional || reply.error().code != ErrorCode::precondition) co_return reply.error();
      // The tag exists, but this user cannot read it.
      request.headers.back() = {"If-Match", '"' + manifest.digest.text() + '"'};
      reply = co_await send(request);
    }
    co_return reply ? remote::check_created(*reply, manifest.digest) : reply.error();
  }

  // A lookup may fail where a push works, for a user who may only push.
  io::Task<Result<oci::Digest>> resolve(const oci::RepositoryName& repository, oci::Reference reference) override {
    remote::Request request = remote::push_request("HEAD", repository, "manifests/" + oci::to_string(reference));
    const auto reply = co_await io::with_retries({}, random_, [&] { return send_once(request); });
    if (const auto digest = reply ? remote::stated_digest(reply->headers) : std::nullopt) co_return *digest;
    co_return make_error(ErrorCode::not_found, Subject::manifest, "the registry does not show the manifest");
  }

  io::Task<Result<oci::NamespaceAccess>> namespace_of(std::string name_space) override {
    const requests::NamespaceInPath one{name_space};
    const auto shown = co_await get_json(cli::request_for(operations::get_namespace, one));
    if (!shown && shown.error().code != ErrorCode::not_found) co_return shown.error();
    if (!shown) co_return oci::NamespaceAccess{name_space};
    const auto found = read_answer<answers::Namespace>(*shown);
    oci::NamespaceAccess access{name_space, true, found.visibility, found.id.value_or("")};
    const auto robots = co_await get_json(cli::request_for(operations::list_robots, one));
    if (!robots || !found.members) co_return access;
    std::vector<std::string>& readers = access.readers.emplace();
    for (const answers::NamespaceMember& member : *found.members) {
      const bool is_group = !member.group.empty();
      const std::string& name = is_group ? member.group : member.user;
      readers.push_back(oci::member_reader(is_group, name, member.source));
    }
    const auto list = read_answer<answers::RobotList>(*robots);
    for (const answers::Robot& robot : list.robots) readers.push_back(oci::robot_reader(robot.name));
    co_return access;
  }

  io::Task<Result<LookupAnswer>> look_up(oci::RepositoryName repository, Lookup lookup) override {
    const cli::Request request = cli::request_for(operations::look_up_for_import, {repository, lookup});
    HANSA_CO_TRY(const Json json, co_await get_json(request));
    LookupAnswer answer;
    if (read_json(json, answer, Strictness::complete)) co_return answer;
    co_return make_error(ErrorCode::corrupt, "the answer to " + request.path + " is malformed");
  }

  io::Task<Result<std::vector<std::string>>> repositories_after(std::string last) override {
    const cli::Request request{.path = "/v2/_catalog", .query = {{"last", last}}};
    HANSA_CO_TRY(const Json page, co_await get_json(request));
    co_return json_strings(page, "repositories");
  }

 private:
  io::Task<Result<Json>> get_json(cli::Request request) {
    HANSA_CO_TRY(const auto body, co_await io::with_retries({}, random_, [&] { return client_.open(request); }));
    HANSA_CO_TRY(const std::string text, co_await io::read_to_end(body, cli::max_answer_bytes));
    co_return parse_json(text);
  }

  io::Task<Result<remote::Reply>> send_once(remote::Request request) {
    remote::Reply reply;
    reply.url = {root_.origin, root_.path + request.repository + "/" + request.resource, request.query};
    if (request.page) reply.url = request.page->url;
    HANSA_CO_TRY(io::HttpAnswer answer, co_await client_.exchange([&] { return exchange_for(request, reply.url); }));
    const auto body = co_await io::read_to_end(answer.body, cloud::max_response_bytes);
    if (!cloud::is_success(answer.status)) co_return refusal_of_push(answer.status, parse_json(body.value_or("")));
    reply.status = answer.status;
    reply.headers = std::move(answer.headers);
    co_return reply;
  }

  // Does not repeat an upload, because the session may have kept a part of it.
  io::Task<Result<remote::Reply>> send(remote::Request request) {
    if (request.open_upload) co_return co_await send_once(std::move(request));
    const io::RetryPolicy policy = is_down_ ? io::RetryPolicy{.attempts = 1} : import_retries;
    auto reply = co_await io::with_retries(policy, random_, [&] { return send_once(request); });
    is_down_ = !reply && io::is_transient(reply.error().code);
    co_return reply;
  }

  cli::Client& client_;
  io::Random& random_;
  const cloud::Url root_;
  remote::BlobUploader uploader_;
  bool is_down_ = false;  // Retries have not helped, so the remaining images do not wait again.
};

}  // namespace

Result<std::unique_ptr<Destination>> make_remote_destination(cli::Client& client, io::Random& random) {
  HANSA_TRY(const remote::Address address, remote::Address::parse(client.url() + "/v2"));
  return std::make_unique<RemoteDestination>(client, random, address);
}

}  // namespace hansa::importer
