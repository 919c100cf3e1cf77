#include "host/api/spec_error.h"

#include "base/json.h"
#include "host/api/caching.h"
#include "registry/hooks.h"

namespace hansa::api {
namespace {

constexpr SpecError blob_unknown{404, "BLOB_UNKNOWN", "blob unknown to registry"};
constexpr SpecError upload_invalid{400, "BLOB_UPLOAD_INVALID", "blob upload invalid"};
constexpr SpecError upload_unknown{404, "BLOB_UPLOAD_UNKNOWN", "blob upload unknown to registry"};
constexpr SpecError digest_invalid{400, "DIGEST_INVALID", "provided digest did not match uploaded content"};
constexpr SpecError reference_unknown{400, "MANIFEST_BLOB_UNKNOWN",
                                      "manifest references a manifest or blob unknown to registry"};
constexpr SpecError manifest_invalid{400, "MANIFEST_INVALID", "manifest invalid"};
constexpr SpecError manifest_unknown{404, "MANIFEST_UNKNOWN", "manifest unknown to registry"};
constexpr SpecError name_invalid{400, "NAME_INVALID", "invalid repository name"};
constexpr SpecError name_unknown{404, "NAME_UNKNOWN", "repository name not known to registry"};
constexpr SpecError size_invalid{400, "SIZE_INVALID", "provided length did not match content length"};
constexpr SpecError unauthorized{401, "UNAUTHORIZED", "authentication required"};
constexpr SpecError denied{403, "DENIED", "requested access to the resource is denied"};
constexpr SpecError unsupported{405, "UNSUPPORTED", "the operation is unsupported"};
constexpr SpecError too_many{429, "TOOMANYREQUESTS", "too many requests"};
// The specification has no codes for these cases. Clients act on the status.
constexpr SpecError unavailable{503, "UNAVAILABLE", "the registry is temporarily unavailable"};
constexpr SpecError unknown{500, "UNKNOWN", "internal server error"};

SpecError with(SpecError error, int status) {
  error.status = status;
  return error;
}

SpecError invalid(Subject subject) {
  switch (subject) {
    case Subject::repository:
    case Subject::name: return name_invalid;
    case Subject::manifest:
    case Subject::tag:
    case Subject::reference: return manifest_invalid;
    case Subject::blob:
    case Subject::digest: return digest_invalid;
    case Subject::upload: return upload_invalid;
    case Subject::media_type: return with(manifest_invalid, 415);
    case Subject::none:
    case Subject::request:
    case Subject::config:
    case Subject::file: return with(unsupported, 400);
  }
  return unknown;
}

SpecError not_found(Subject subject) {
  switch (subject) {
    case Subject::repository:
    case Subject::name: return name_unknown;
    case Subject::manifest:
    case Subject::tag:
    case Subject::reference: return manifest_unknown;
    case Subject::blob:
    case Subject::digest: return blob_unknown;
    case Subject::upload: return upload_unknown;
    case Subject::media_type:
    case Subject::none:
    case Subject::request: return with(unsupported, 404);
    // A missing file of the server is an internal error.
    case Subject::config:
    case Subject::file: return unknown;
  }
  return unknown;
}

SpecError unsupported_for(Subject subject) {  // Maps ErrorCode::unsupported.
  switch (subject) {
    case Subject::media_type: return with(manifest_invalid, 415);
    case Subject::manifest:
    case Subject::tag:
    case Subject::reference: return manifest_invalid;
    case Subject::digest: return digest_invalid;
    case Subject::upload: return upload_invalid;
    case Subject::none:
    case Subject::repository:
    case Subject::name:
    case Subject::blob:
    case Subject::request:
    case Subject::config:
    case Subject::file: return unsupported;
  }
  return unknown;
}

bool about_manifest(Subject subject) {
  return subject == Subject::manifest || subject == Subject::tag || subject == Subject::reference;
}

}  // namespace

SpecError spec_error_of(const Error& error) {
  if (registry::is_quota_refusal(error)) return with(denied, 413);
  switch (error.code) {
    case ErrorCode::invalid: return invalid(error.subject);
    case ErrorCode::not_found: return not_found(error.subject);
    case ErrorCode::wrong_state:
    case ErrorCode::exists: return with(about_manifest(error.subject) ? manifest_invalid : unsupported, 409);
    case ErrorCode::precondition: return with(manifest_invalid, 412);
    case ErrorCode::referenced: return with(denied, 405);
    case ErrorCode::missing_reference: return reference_unknown;
    case ErrorCode::range: return with(error.subject == Subject::upload ? upload_invalid : size_invalid, 416);
    case ErrorCode::too_large: return with(about_manifest(error.subject) ? manifest_invalid : size_invalid, 413);
    case ErrorCode::too_many:
      if (error.subject == Subject::blob) return unavailable;  // A queue of transfers is full or stuck (P11).
      // Too many tags in one URL give 414. In all other cases the client should slow down.
      return error.subject == Subject::tag ? with(manifest_invalid, 414) : too_many;
    case ErrorCode::out_of_space: return with(unavailable, 507);
    case ErrorCode::unauthenticated: return unauthorized;
    case ErrorCode::denied: return denied;
    case ErrorCode::unsupported: return unsupported_for(error.subject);
    case ErrorCode::disconnected: return upload_invalid;
    case ErrorCode::timeout: return error.subject == Subject::request ? with(upload_invalid, 408) : unavailable;
    // Temporarily unavailable content is 503, never 404. A conflict or a commit with an unknown outcome may be retried.
    case ErrorCode::corrupt:
    case ErrorCode::conflict:
    case ErrorCode::unavailable:
    case ErrorCode::cancelled:
    case ErrorCode::ambiguous: return unavailable;
    case ErrorCode::io:
    case ErrorCode::internal: return unknown;
  }
  return unknown;
}

namespace {

// Returns the description for the client, which must not contain the server's file paths.
std::string description_of(const Error& error, int status) {
  if (status == 500) return "the server's log has the details of this error";
  if (error.code == ErrorCode::out_of_space && error.subject == Subject::file) {
    return "the registry's disk is full, so this write failed; pulls still work. Ask the administrator to free "
           "space; the server's log names the file (" +
           without_paths(error.message) + ")";
  }
  // A failure may quote the error of a file or of a peer. Other messages quote only what the client has sent.
  return status > 500 || error.subject == Subject::file ? without_paths(error.message) : error.message;
}

}  // namespace

Json error_json(const Error& error, ErrorDetail detail, std::string_view advice) {
  const SpecError spec = spec_error_of(error);
  detail.emplace("description", description_of(error, spec.status));
  if (!advice.empty()) detail["description"].append("; ").append(advice);
  // Most clients print only the message, and some look for the standard text in it.
  std::string message(spec.message);
  if (spec.status != 401 && spec.status != 500) message += ": " + detail["description"];
  if (registry::is_policy_refusal(error)) message = error.message;
  return {{"code", spec.code}, {"message", message}, {"detail", detail}};
}

http::Response error_response(const Error& error, ErrorDetail detail, std::string_view advice) {
  const SpecError spec = spec_error_of(error);
  http::Failure failure{.code = spec.code, .message = error.message};
  if (const auto reason = detail.find("reason"); reason != detail.end()) failure.message += "; " + reason->second;
  if (error.details && error.details->contains("refusedBy")) failure.refused_by = error.details->at("refusedBy");
  const Json body = {{"errors", Json::array({error_json(error, std::move(detail), advice)})}};
  http::Response response;
  response.status = spec.status;
  response.failure = std::move(failure);
  response.headers.add("Content-Type", "application/json");
  set_cache_control(response, Caching::never);  // A starting node and a cache node send errors without a route.
  if (spec.status == 429 || spec.status == 503) response.headers.add("Retry-After", std::string(retry_after_seconds));
  // The message may quote client input, so replace invalid UTF-8 with U+FFFD.
  response.body = format_json(body);
  return response;
}

}  // namespace hansa::api
