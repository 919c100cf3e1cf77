#include "store/object_store/s3/s3_store.h"

#include <fmt/core.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/crypto/digest.h"
#include "base/io/http_retry.h"
#include "net/aws/session.h"
#include "net/cloud/exchange.h"
#include "net/http/protocol/text.h"
#include "store/object_store/http_ranges.h"
#include "store/object_store/retry_policy.h"
#include "store/object_store/s3/addressing.h"
#include "store/object_store/s3/documents.h"
#include "store/object_store/s3/errors.h"

namespace hansa::object_store::s3 {
namespace {

// A larger body is covered by the signature only through its Content-MD5, which saves a second pass over it, unless the
// bucket's policy demands more.
constexpr std::size_t max_signed_body_bytes = 64 * KiB;
// Some servers send nothing while they join the parts.
constexpr io::Duration completion_idle_timeout = std::chrono::minutes(5);
constexpr ByteRange first_byte{.offset = 0, .length = 1};

io::Task<aws::Request> with_body(aws::Request request, io::SharedBytes body) {
  std::string checksum = co_await cloud::content_md5(body);
  request.headers.emplace_back("Content-MD5", std::move(checksum));
  request.hash_body = body->size() <= max_signed_body_bytes;
  request.body = std::move(body);
  co_return request;
}

io::Task<aws::Request> with_signed_body(aws::Request request) {
  auto hash = [&request] { return crypto::sha256_hex(*request.body); };
  request.body_sha256 = co_await io::blocking(io::Pool::disk, std::move(hash));
  co_return request;
}

// The ETag of a multipart object ends with "-" and the number of parts, on servers that reveal it.
bool could_consist_of(const ObjectInfo& object, std::size_t parts) {
  return !object.version.contains('-') || object.version.ends_with(fmt::format("-{}", parts));
}

// What is stored while versioning is off or suspended has the version "null".
bool names_version(const io::HttpHeaders& headers) {
  const std::string_view version = io::find_header(headers, "x-amz-version-id").value_or("");
  return !version.empty() && version != "null";
}

class S3Store final : public ObjectStore {
 public:
  S3Store(const cloud::DriverPorts& ports, Settings settings, aws::SessionOptions options)
      : clock_(ports.clock),
        random_(ports.random),
        settings_(std::move(settings)),
        session_(ports, std::move(options)) {}

  std::string location(const std::string& key) const override {
    return "s3://" + driver().bucket + "/" + settings_.root + key;
  }

  io::Task<Result<void>> put(std::string key, io::SharedBytes body, ObjectKind kind) override {
    auto request = co_await with_body(object_request("PUT", key, {}, creation_headers(driver(), kind)), body);
    HANSA_CO_RETURN_IF_ERROR(named("write", key, co_await call(std::move(request))));
    co_return {};
  }

  io::Task<Result<void>> create(std::string key, io::SharedBytes body) override {
    HANSA_CO_RETURN_IF_ERROR(co_await create_versioned(std::move(key), std::move(body)));
    co_return {};
  }

  io::Task<Result<bool>> create_versioned(std::string key, io::SharedBytes body) override {
    auto headers = creation_headers(driver(), ObjectKind::metadata);
    headers.emplace_back("If-None-Match", "*");
    auto request = co_await with_body(object_request("PUT", key, {}, std::move(headers)), body);
    HANSA_CO_TRY(const auto response, named("create", key, co_await call_once(std::move(request))));
    co_return names_version(response.headers);
  }

  io::Task<Result<ObjectBody>> get_unversioned(std::string key) override {
    auto answer = named("read", key, co_await send(object_request("GET", key, {{"versionId", "null"}})));
    if (answer) co_return object_body(*std::move(answer), std::nullopt);
    // Servers answer 404, 405 or 501, depending on what became of the object.
    Error error = std::move(answer).error();
    const ErrorCode code = error.code;
    const bool is_refusal = code == ErrorCode::denied || code == ErrorCode::unauthenticated;
    if (!is_refusal && !io::is_transient(code) && code != ErrorCode::cancelled) error.code = ErrorCode::not_found;
    co_return error;
  }

  io::Task<Result<ObjectBody>> get(std::string key, std::optional<ByteRange> range) override {
    const auto request = read_request(key, range);
    auto attempt = [&]() -> io::Task<Result<ObjectBody>> {
      HANSA_CO_TRY(auto answer, co_await send(request));
      const bool versioned = names_version(answer.headers);
      HANSA_CO_TRY(ObjectBody body, object_body(std::move(answer), range));
      body.versioned = versioned;
      co_return body;
    };
    co_return named("read", key, co_await repeat(QuickRetries(random_), attempt));
  }

  io::Task<Result<ObjectInfo>> head(std::string key) override {
    auto response = co_await call(object_request("HEAD", key));
    if (!response && !io::is_transient(response.error().code) && response.error().code != ErrorCode::cancelled) {
      // The response to HEAD has no body, so only a GET can tell a missing key from a missing bucket.
      auto probe = co_await get(key, first_byte);
      if (!probe && probe.error().code != ErrorCode::range) co_return std::move(probe).error();
      response = co_await call(object_request("HEAD", key));
    }
    HANSA_CO_TRY(const auto found, named("inspect", key, std::move(response)));
    const auto size = http::parse_decimal(io::find_header(found.headers, "Content-Length").value_or(""));
    if (!size) co_return make_error(ErrorCode::invalid, "the server did not report the size of " + location(key));
    co_return ObjectInfo{
        .key = key, .size = *size, .version = version_of(io::find_header(found.headers, "ETag").value_or(""))};
  }

  io::Task<Result<void>> remove(std::string key) override {
    co_return named("delete", key, co_await call_delete(object_request("DELETE", key)));
  }

  io::Task<Result<Page<ObjectInfo>>> list(std::string prefix, std::string token) override {
    cloud::Query query = {{"list-type", "2"}};
    if (!token.empty()) query.emplace_back("continuation-token", token);
    HANSA_CO_TRY(const auto response, named("list", prefix, co_await call(list_request(prefix, std::move(query)))));
    co_return named("list", prefix, parsed(parse_object_list(response.body, settings_.root)));
  }

  io::Task<Result<MultipartUpload>> begin_upload(std::string key) override {
    constexpr const char* action = "begin an upload to";
    auto request = object_request("POST", key, {{"uploads", ""}}, creation_headers(driver(), ObjectKind::content));
    HANSA_CO_TRY(const auto response, named(action, key, co_await call(std::move(request))));
    HANSA_CO_TRY(std::string id, named(action, key, parsed(parse_upload_id(response.body))));
    co_return MultipartUpload{.key = std::move(key), .id = std::move(id)};
  }

  io::Task<Result<UploadedPart>> put_part(MultipartUpload upload, std::uint32_t number, io::SharedBytes body) override {
    cloud::Query query = {{"partNumber", std::to_string(number)}, {"uploadId", upload.id}};
    auto request = co_await with_body(object_request("PUT", upload.key, std::move(query)), std::move(body));
    HANSA_CO_TRY(const auto response, named("upload a part of", upload.key, co_await call(std::move(request))));
    const auto tag = io::find_header(response.headers, "ETag");
    if (!tag) co_return make_error(ErrorCode::invalid, "the server sent no ETag for a part of " + location(upload.key));
    co_return UploadedPart{.number = number, .tag = std::string(*tag)};
  }

  io::Task<Result<void>> complete_upload(MultipartUpload upload, std::vector<UploadedPart> parts) override {
    auto request = object_request("POST", upload.key, {{"uploadId", upload.id}}, {{"Content-Type", "application/xml"}});
    request.body = io::share_bytes(completion_document(parts));
    request.idle_timeout = completion_idle_timeout;
    auto completed = co_await repeat(QuickRetries(random_), [&] { return complete_once(request); });
    if (!completed && completed.error().code == ErrorCode::not_found) {
      // An attempt whose response was lost may have completed the upload. Keys of content are never reused, so an
      // object with this key is the result of this upload.
      auto object = co_await head(upload.key);
      if (object && could_consist_of(*object, parts.size())) co_return {};
      if (!object && object.error().code != ErrorCode::not_found) co_return std::move(object).error();
    }
    co_return named("complete the upload to", upload.key, std::move(completed));
  }

  io::Task<Result<void>> abort_upload(MultipartUpload upload) override {
    auto request = object_request("DELETE", upload.key, {{"uploadId", upload.id}});
    co_return named("abort the upload to", upload.key, co_await call_delete(std::move(request)));
  }

  io::Task<Result<Page<MultipartUpload>>> list_uploads(std::string prefix, std::string token) override {
    constexpr const char* action = "list the uploads to";
    cloud::Query query = upload_list_markers(token);
    query.emplace_back("uploads", "");
    const bool lists_all = is_minio_;
    aws::Request request = list_request(prefix, std::move(query));
    if (lists_all) std::erase_if(request.query, [](const auto& field) { return field.first == "prefix"; });
    HANSA_CO_TRY(const auto response, named(action, prefix, co_await call(std::move(request))));
    // MinIO takes a prefix for a whole key. Without one, it lists the uploads of the whole bucket.
    if (!lists_all && io::find_header(response.headers, "Server").value_or("").starts_with("MinIO")) {
      is_minio_ = true;
      co_return co_await list_uploads(std::move(prefix), std::move(token));
    }
    HANSA_CO_TRY(auto page, named(action, prefix, parsed(parse_upload_list(response.body, ""))));
    const std::string wanted = settings_.root + prefix;
    std::erase_if(page.items, [&wanted](const MultipartUpload& upload) { return !upload.key.starts_with(wanted); });
    for (MultipartUpload& upload : page.items) upload.key.erase(0, settings_.root.size());
    co_return page;
  }

  io::Task<Result<std::string>> presign_get(std::string key, io::Duration lifetime) override {
    aws::Request request = object_request("GET", key);
    if (!driver().redirect_endpoint.empty()) {
      // The host is part of the signature, so it is replaced first. With path-style addresses the bucket stays.
      HANSA_CO_TRY(const cloud::Endpoint other, cloud::parse_endpoint(driver().redirect_endpoint));
      request.endpoint.scheme = other.scheme;
      request.endpoint.authority = other.authority;
    }
    co_return co_await session_.presign(std::move(request), lifetime);
  }

  io::Task<Result<bool>> is_public(std::string key) override {
    const auto request = read_request(key, first_byte);
    auto attempt = [&]() -> io::Task<Result<bool>> {
      HANSA_CO_TRY(const aws::Reply reply, co_await session_.send_anonymously(request));
      const int status = reply.answer.status;
      if (!reply.error || status == 416) co_return true;
      // Servers differ in how they refuse a request without credentials.
      if (status == 400 || status == 401 || status == 403 || status == 404) co_return false;
      co_return with_retry_after(session_.explain(reply), status, reply.answer.headers, clock_.wall());
    };
    co_return named("test anonymous access to", key, co_await repeat(QuickRetries(random_), attempt));
  }

 private:
  const S3Settings& driver() const { return std::get<S3Settings>(settings_.driver); }

  aws::Request object_request(std::string method, const std::string& key, cloud::Query query = {},
                              io::HttpHeaders headers = {}) const {
    return {.method = std::move(method),
            .endpoint = session_.target().endpoint,
            .path = "/" + settings_.root + key,
            .query = std::move(query),
            .headers = std::move(headers)};
  }

  aws::Request read_request(const std::string& key, std::optional<ByteRange> range) const {
    auto request = object_request("GET", key);
    if (range) request.headers.emplace_back("Range", range_header(*range));
    return request;
  }

  aws::Request list_request(const std::string& prefix, cloud::Query query) const {
    query.emplace_back("prefix", settings_.root + prefix);
    query.emplace_back("encoding-type", "url");  // XML cannot carry every key.
    return {.endpoint = session_.target().endpoint, .query = std::move(query)};
  }

  template <class T>
  Result<T> named(std::string_view action, const std::string& key, Result<T> result) const {
    if (result) return result;
    return std::move(result).error().with_context("failed to " + std::string(action) + " " + location(key));
  }

  template <class T>
  Result<T> parsed(Result<T> document) const {
    if (!document) document.error().message += "; check " + session_.target().endpoint_setting;
    return document;
  }

  Error convert_error(const aws::Request& request, const aws::Reply& reply) const {
    const aws::ProviderError& cause = *reply.error;
    const bool conditional = io::find_header(request.headers, "If-None-Match").has_value();
    const bool reads_object = request.method == "GET" && !request.path.empty();
    if (auto refused = refusal_of(cause, reads_object, settings_.section)) return *std::move(refused);
    Error error = session_.explain(reply);
    const bool follows_success = cloud::is_success(cause.status);
    if (follows_success && error.code == ErrorCode::invalid) {
      error = make_error(ErrorCode::unavailable, to_string(cause));  // Amazon's libraries take it for status 500.
    }
    if ((cause.status == 404 || follows_success) && (cause.code == "NoSuchKey" || cause.code == "NoSuchUpload")) {
      error.code = ErrorCode::not_found;
    } else if (conditional && (cause.status == 412 || cause.status == 409 || cause.code == "PreconditionFailed")) {
      error.code = ErrorCode::exists;
    } else if (cause.code == "NoSuchBucket" || cause.code == "InvalidBucketName") {
      error.message += "; create the bucket, or correct " + settings_.section + ".bucket";
    } else if (cause.code == "InvalidStorageClass") {
      error.message += "; correct " + settings_.section + ".storageclass, or set it to NONE";
    } else if (cause.code == "AccessControlListNotSupported") {
      error.message += "; remove " + settings_.section + ".objectacl";
    } else if (cause.code.starts_with("KMS.") && !io::is_transient(error.code)) {
      error.message += "; check " + settings_.section + ".keyid";
    } else if (error.code == ErrorCode::denied && reads_object) {
      error.message += " (without s3:ListBucket, S3 also answers 403 for a key that does not exist)";
    }
    return with_retry_after(std::move(error), cause.status, reply.answer.headers, clock_.wall());
  }

  // A policy can forbid unsigned bodies, and its denial does not say so. A denied request has had no effect.
  io::Task<Result<aws::Reply>> exchange(aws::Request request) {
    const auto is_denied = [](const aws::Reply& reply) {
      return reply.error && aws::classify(*reply.error) == ErrorCode::denied;
    };
    if (request.hash_body) co_return co_await session_.send(std::move(request));
    if (!signs_all_bodies_) {
      HANSA_CO_TRY(aws::Reply first, co_await session_.send(request));
      if (!is_denied(first)) co_return first;
    }
    request = co_await with_signed_body(std::move(request));
    HANSA_CO_TRY(aws::Reply reply, co_await session_.send(std::move(request)));
    if (!reply.error) signs_all_bodies_ = true;
    co_return reply;
  }

  // These two make one attempt, and convert a failure to an error. The first is for the content of an object.
  io::Task<Result<io::HttpAnswer>> send(aws::Request request) {
    HANSA_CO_TRY(aws::Reply reply, co_await exchange(request));
    if (reply.error) co_return convert_error(request, reply);
    co_return std::move(reply.answer);
  }

  io::Task<Result<cloud::Response>> call_once(aws::Request request) {
    HANSA_CO_TRY(aws::Reply reply, co_await exchange(request));
    if (reply.error) co_return convert_error(request, reply);
    HANSA_CO_TRY(cloud::Response response, co_await cloud::read_response(reply.answer));
    reply.error = error_in_success(response, request.method == "PUT" || request.method == "DELETE");
    if (reply.error) co_return convert_error(request, reply);
    co_return response;
  }

  io::Task<Result<cloud::Response>> call(aws::Request request) {
    co_return co_await repeat(QuickRetries(random_), [&] { return call_once(request); });
  }

  io::Task<Result<void>> call_delete(aws::Request request) {
    auto response = co_await call(std::move(request));
    if (!response && response.error().code != ErrorCode::not_found) co_return std::move(response).error();
    co_return {};
  }

  // S3 sends status 200 before it joins the parts, so only the body tells the outcome.
  io::Task<Result<void>> complete_once(aws::Request request) {
    HANSA_CO_TRY(const auto response, co_await call_once(std::move(request)));
    if (is_completion_result(response.body)) co_return {};
    co_return make_error(ErrorCode::unavailable, "the response ended without a result");
  }

  io::Clock& clock_;
  io::Random& random_;
  const Settings settings_;
  aws::Session session_;
  std::atomic<bool> is_minio_ = false;
  std::atomic<bool> signs_all_bodies_ = false;
};

}  // namespace

Result<std::unique_ptr<ObjectStore>> open(cloud::DriverPorts ports, const Settings& settings) {
  HANSA_TRY(const auto environment, aws::Environment::load(ports));
  HANSA_TRY(auto options, session_options(settings, environment));
  const auto& s3 = std::get<S3Settings>(settings.driver);
  if (options.target.custom_endpoint && (s3.dual_stack || s3.accelerate || s3.fips)) {
    ports.log.warn("ignored usedualstack, accelerate and usefipsendpoint because an endpoint is configured",
                   {{"endpoint", options.target.endpoint.url()}});
  }
  return std::make_unique<S3Store>(ports, settings, std::move(options));
}

}  // namespace hansa::object_store::s3
