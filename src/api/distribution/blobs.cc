#include "api/access_log.h"
#include "api/api.h"
#include "api/distribution/common.h"
#include "api/distribution/handlers.h"
#include "api/distribution/ollama.h"
#include "api/distribution/pull_span.h"
#include "api/distribution/reader_source.h"
#include "api/external_url.h"
#include "http/protocol/range.h"
#include "http/protocol/text.h"

namespace hansa::api::distribution {
namespace {

Result<oci::Digest> digest_of(const Call& call) {
  return oci::Digest::parse(call.parameter);
}

// The pushing client chooses the media type, which may be text/html. The security headers stop a browser from running a
// blob as a page of this registry with the logged-in user's permissions.
http::Response blob_response(const registry::BlobHead& head) {
  http::Response response;
  response.headers.add("Content-Type", head.media_type);
  response.headers.add("Content-Security-Policy", "default-src 'none'; sandbox");
  response.headers.add("X-Content-Type-Options", "nosniff");
  response.headers.add(std::string(digest_header), head.digest.text());
  response.headers.add("ETag", entity_tag(head.digest.text()));
  response.headers.add("Accept-Ranges", "bytes");
  return response;
}

std::string content_range(const http::ByteRange& range, std::uint64_t size) {
  return "bytes " + std::to_string(range.offset) + "-" + std::to_string(range.offset + range.length - 1) + "/" +
         std::to_string(size);
}

http::FileBody file_body(const std::shared_ptr<blob::BlobReader>& reader, std::uint64_t offset, std::uint64_t length) {
  http::FileBody body{
      .descriptor = reader->descriptor(), .offset = offset, .length = length, .keep = reader, .prepare = {}};
  constexpr std::uint64_t first_piece_bytes = 64 * KiB;
  if (reader->is_partial()) body.first_piece = first_piece_bytes;
  // Recently verified ranges need no further check.
  if (!reader->is_verified(offset, length)) {
    body.prepare = [reader](std::uint64_t at, std::uint64_t count) { return reader->verify(at, count); };
  }
  return body;
}

http::Body body_of(const std::shared_ptr<blob::BlobReader>& reader, std::uint64_t offset, std::uint64_t length) {
  if (length == 0) return std::string();
  if (reader->descriptor() >= 0) return file_body(reader, offset, length);
  return http::StreamBody{.source = std::make_shared<ReaderSource>(reader, std::vector<Piece>{{"", offset, length}}),
                          .length = length};
}

// If-Range contains an entity tag or a date. Only this blob's strong entity tag satisfies it.
bool range_applies(const http::Headers& headers, const oci::Digest& digest) {
  const auto condition = headers.get("If-Range");
  return !condition || http::trimmed(*condition) == entity_tag(digest.text());
}

// Treats a malformed byte range such as "bytes=500-0" as unsatisfiable (416). RFC 9110 allows that, and the OCI
// conformance suite requires it. An empty list of ranges asks for the whole blob.
http::Ranges ranges_of(const http::Headers& headers, const registry::BlobHead& head) {
  const auto field = headers.get("Range");
  if (!field || !range_applies(headers, head.digest)) return {};
  http::Ranges ranges = http::parse_ranges(*field, head.size);
  constexpr std::string_view unit = "bytes=";
  const bool in_bytes = http::same_name(http::trimmed(*field).substr(0, unit.size()), unit);
  if (ranges.outcome == http::RangeOutcome::none && in_bytes &&
      http::trimmed(*field).find_first_not_of(", \t", unit.size()) != std::string_view::npos) {
    ranges.outcome = http::RangeOutcome::unsatisfiable;
  }
  return ranges;
}

// Builds a multipart/byteranges response (RFC 9110, 14.6). The boundary is part of the blob's own hash, so the blob can
// contain it only by chance.
http::Response multipart(http::Response response, const registry::BlobContent& content,
                         const std::vector<http::ByteRange>& list) {
  const std::string boundary = content.head.digest.hex().substr(0, 40);
  std::vector<Piece> pieces;
  std::uint64_t length = 0;
  const auto add_text = [&](std::string text) {
    length += text.size();
    pieces.push_back({std::move(text), 0, 0});
  };
  for (const auto& range : list) {
    add_text((pieces.empty() ? "--" : "\r\n--") + boundary + "\r\nContent-Type: " + content.head.media_type +
             "\r\nContent-Range: " + content_range(range, content.head.size) + "\r\n\r\n");
    length += range.length;
    pieces.push_back({"", range.offset, range.length});
  }
  add_text("\r\n--" + boundary + "--\r\n");
  response.headers.set("Content-Type", "multipart/byteranges; boundary=" + boundary);
  if (content.reader->descriptor() < 0) {
    response.body =
        http::StreamBody{.source = std::make_shared<ReaderSource>(content.reader, std::move(pieces)), .length = length};
    return response;
  }
  std::vector<std::variant<std::string, http::FileBody>> parts;
  for (auto& piece : pieces) {
    if (piece.length == 0) {
      parts.emplace_back(std::move(piece.text));
    } else {
      parts.emplace_back(file_body(content.reader, piece.offset, piece.length));
    }
  }
  response.body = std::move(parts);
  return response;
}

http::Response ranged(http::Response response, const registry::BlobContent& content, const http::Ranges& ranges) {
  response.status = 206;
  if (ranges.list.size() > 1) return multipart(std::move(response), content, ranges.list);
  const http::ByteRange range = ranges.list.front();
  response.headers.add("Content-Range", content_range(range, content.head.size));
  response.body = body_of(content.reader, range.offset, range.length);
  return response;
}

// Collects what the registry needs to decide whether to redirect. The blob's size is not known yet.
registry::BlobPull pull_of(const Call& call, const oci::Digest& digest) {
  registry::BlobPull pull;
  // ollama would keep using a redirect's URL after its ticket has expired. It requests the ranges under another
  // User-Agent, so each of them is redirected on its own. The web UI may not connect to another host.
  pull.may_redirect = !is_from_ollama(call.request) && !call.credentials.from_ui;
  pull.secure = client_uses_tls(call.request);  // A client that forges this only prevents its own redirects.
  pull.client = call.request.connection.client;
  pull.ticket = call.ticket;
  pull.user_agent = call.request.headers.get("User-Agent").value_or("");
  if (none_match_hits(call.request.headers, digest)) {
    pull.length = 0;  // A 304 response has no body, so it needs no verification and no redirect.
    return pull;
  }
  if (const auto field = call.request.headers.get("Range")) {
    const PullSpan span = span_of(*field);
    pull.offset = span.offset;
    pull.length = span.length;
    pull.suffix = suffix_of(*field);
  }
  return pull;
}

// Status 307 preserves the method. The response must not be cached, because the ticket expires and the next request may
// go to another member.
http::Response redirect(const Call& call, const registry::BlobRedirect& to, const oci::Digest& digest) {
  http::Response response;
  response.status = 307;
  response.headers.add(
      "Location", to.ticket.empty() ? to.url : to.url + blob_path(call.repository, digest) + "?ticket=" + to.ticket);
  response.headers.add("Cache-Control", "no-store");
  response.headers.add(std::string(digest_header), digest.text());
  return response;
}

// Returns whether a read that failed with `error` should mount the blob from any repository that the client may read,
// and then try again (storage.hydrateBlobOnRead).
bool should_hydrate(const Call& call, const Error& error) {
  // Any web page can make a browser send a GET or HEAD with the user's credentials, so a browser's read must not write.
  const auto& headers = call.request.headers;
  if (headers.get("Sec-Fetch-Site") || headers.get("Origin") ||
      headers.get("User-Agent").value_or("").starts_with("Mozilla/"))
    return false;
  const auto& enabled = call.services.hydrate_blobs;
  return error.code == ErrorCode::not_found && enabled && enabled(call.repository) &&
         call.access.may(auth::Action::create, call.repository);
}

}  // namespace

ResponseTask get_blob(Call& call) {
  HANSA_CO_TRY(const oci::Digest digest, digest_of(call));
  registry::Registry& store = call.services.registry;
  const auto& headers = call.request.headers;
  auto found = co_await store.get_blob(call.access, call.repository, digest, pull_of(call, digest));
  // As in zot, a GET of the whole blob never mounts it.
  if (!found && headers.get("Range") && should_hydrate(call, found.error())) {
    HANSA_CO_TRY(const bool mounted, co_await store.mount_blob(call.access, call.repository, digest, std::nullopt));
    if (mounted) found = co_await store.get_blob(call.access, call.repository, digest, pull_of(call, digest));
  }
  HANSA_CO_TRY(const auto content, std::move(found));
  if (content.elsewhere && !none_match_hits(headers, digest)) co_return redirect(call, *content.elsewhere, digest);
  auto response = blob_response(content.head);
  mark_stale(response, content.head.stale, call.services.metrics);
  if (none_match_hits(headers, digest)) {
    response.status = 304;
    co_return response;
  }
  // ollama discards this response and downloads ranges from its Location.
  if (is_from_ollama(call.request)) response.headers.add("Location", blob_path(call.repository, digest));
  const http::Ranges ranges = ranges_of(headers, content.head);
  if (ranges.outcome == http::RangeOutcome::too_many) {
    co_return make_error(
        ErrorCode::invalid, Subject::request,
        "the Range header has more than " + std::to_string(http::max_ranges) + " ranges; request fewer, larger ranges");
  }
  if (ranges.outcome == http::RangeOutcome::unsatisfiable) {
    response.status = 416;
    response.headers.add("Content-Range", "bytes */" + std::to_string(content.head.size));
    co_return response;
  }
  const bool part = ranges.outcome == http::RangeOutcome::ranges;
  if (part) {
    response = ranged(std::move(response), content, ranges);
  } else {
    response.body = body_of(content.reader, 0, content.head.size);
  }
  call.services.metrics.sent(body_size(response.body));
  co_return response;
}

ResponseTask head_blob(Call& call) {
  HANSA_CO_TRY(const oci::Digest digest, digest_of(call));
  registry::Registry& store = call.services.registry;
  auto found = co_await store.head_blob(call.access, call.repository, digest);
  if (!found && should_hydrate(call, found.error())) {
    HANSA_CO_TRY(const bool mounted, co_await store.mount_blob(call.access, call.repository, digest, std::nullopt));
    if (mounted) found = co_await store.head_blob(call.access, call.repository, digest);
  }
  HANSA_CO_TRY(const auto head, std::move(found));
  auto response = blob_response(head);
  mark_stale(response, head.stale, call.services.metrics);
  if (none_match_hits(call.request.headers, digest)) {
    response.status = 304;
  } else {
    response.head_length = head.size;
  }
  co_return response;
}

ResponseTask delete_blob(Call& call) {
  HANSA_CO_TRY(const oci::Digest digest, digest_of(call));
  HANSA_CO_CHECK(co_await call.services.registry.delete_blob(call.access, call.repository, digest));
  http::Response response;
  response.status = 202;
  co_return response;
}

}  // namespace hansa::api::distribution
