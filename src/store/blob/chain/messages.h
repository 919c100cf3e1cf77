// The messages that the nodes of a distribution chain exchange (docs/design/chains.md). Each kind of group carries them
// over its own transport, together with the name of the blob and the proof that the sender may have it.
//
// Sizes and offsets are in bytes. The structs have lists of fields (base/json_fields.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/byte_source.h"
#include "base/io/clock.h"
#include "base/json_fields.h"
#include "store/blob/store.h"

namespace hansa::chain {

inline constexpr io::Duration report_interval = std::chrono::seconds(1);
// The name of the source that is not a node of the group: a replica, a bucket, an upstream or a store node.
inline constexpr std::string_view origin;
// A receiver reads from the origin after this many sources in a row have failed.
inline constexpr std::size_t max_failed_sources = 8;

// What a receiver tells the tracker about its transfer of one blob.
struct Report {
  std::uint64_t size = 0;   // Of the blob, or 0 if it is not known yet.
  std::uint64_t first = 0;  // The receiver can forward the bytes from this offset on.
  std::uint64_t received = 0;
  std::optional<std::string> source = std::nullopt;  // A node, `origin`, or nullopt if the receiver needs one.
  std::int64_t idle_ms = 0;                          // How long the receiver has been waiting for the next byte.
  bool complete = false;                             // It has a verified copy.
  bool gone = false;                                 // Its transfer has ended without a copy.
  bool avoided = false;                              // It is draining, or known to be slow.
  bool urgent = false;                               // A client waits for the blob.
  std::vector<std::string> failed = {};              // The latest sources that failed it.
  std::uint64_t restarts = 0;                        // How often its bytes did not match the digest.
  std::string suspect = {};                          // The node that sent all of those bytes the last time, if any.
};

void for_fields(Is<Report> auto& report, auto field) {
  field.sparse("size", report.size);
  field.sparse("first", report.first);
  field.sparse("received", report.received);
  field.sparse("source", report.source);
  field.sparse("idle_ms", report.idle_ms);
  field.sparse("complete", report.complete);
  field.sparse("gone", report.gone);
  field.sparse("avoided", report.avoided);
  field.sparse("urgent", report.urgent);
  field.sparse("failed", report.failed);
  field.sparse("restarts", report.restarts);
  field.sparse("suspect", report.suspect);
}

// A report to the tracker, a read from a source, or both. A receiver joins with both, so that it needs only one round
// trip if the tracker is its source.
struct Request {
  std::optional<Report> report = std::nullopt;
  std::optional<std::uint64_t> offset = std::nullopt;  // Asks for the bytes from here on.
  bool start = false;   // The caller takes the other node for the owner, which should fetch the blob if it lacks it.
  bool urgent = false;  // A client waits for the bytes.
  bool check = false;   // Instead of the above: the other node has sent wrong bytes, and should check its copy.
};

void for_fields(Is<Request> auto& request, auto field) {
  field.sparse("report", request.report);
  field.sparse("offset", request.offset);
  field.sparse("start", request.start);
  field.sparse("urgent", request.urgent);
  field.sparse("check", request.check);
}

struct Reply {
  // These four answer a report.
  std::optional<std::string> source = std::nullopt;  // A node or `origin`.
  bool urgent = false;                               // A client waits at some node of the list.
  bool suspect_is_culprit = false;                   // Report::suspect has not received wrong bytes itself.
  bool others_receive = false;                       // Only for a report of the end: other nodes have not finished yet.

  bool wait = false;  // The node expects the first bytes soon, so the caller should repeat the request.
  // The node has tried the origin, and it is pointless for the caller to try too. It is not among the fields, because
  // only a group whose transport carries it lets Supplier::fetch fail.
  std::optional<Error> origin_error = std::nullopt;

  // These answer a read.
  std::optional<std::uint64_t> size = std::nullopt;  // Of the blob. It is set if the reply has the bytes.
  bool complete = false;                             // The bytes come from a whole copy, so they arrive without pauses.
  std::shared_ptr<io::ByteSource> body = nullptr;    // Unverified. It may be null if no byte is left.
  std::shared_ptr<blob::BlobReader> stored = nullptr;  // Only on the answering node: the copy that `body` reads.
};

void for_fields(Is<Reply> auto& reply, auto field) {
  field.sparse("source", reply.source);
  field.sparse("urgent", reply.urgent);
  field.sparse("suspect_is_culprit", reply.suspect_is_culprit);
  field.sparse("others_receive", reply.others_receive);
  field.sparse("wait", reply.wait);
  field.sparse("size", reply.size);
  field.sparse("complete", reply.complete);
}

}  // namespace hansa::chain
