// IncomingBody reads one message body from the socket into the caller's buffer, starting with any bytes that were
// buffered along with the head. See Request::body for its errors. Use it only on the loop's thread.
#pragma once

#include "net/http/protocol/chunked.h"
#include "net/http/transport/channel.h"

namespace hansa::http {

// The framing of a body, as declared by its head.
struct BodyFraming {
  const char* what = "the body";  // Names the body in error messages.
  std::uint64_t length = 0;       // Unused if chunked or until_close is set.
  bool chunked = false;
  bool until_close = false;           // The body ends when the connection closes.
  bool expects_continue = false;      // The first read sends "100 Continue".
  std::size_t min_progress = 0;       // See Limits::min_progress.
  io::Phase phase = io::Phase::peer;  // Of a request that waits for the body.
};

class IncomingBody final : public io::ByteSource {
 public:
  // `channel` must outlive this object.
  IncomingBody(Channel& channel, BodyFraming framing);

  io::Task<Result<std::size_t>> read(Bytes out) override;

  // Returns true if the whole body has been read.
  bool finished() const { return !broken_ && left_ == 0 && (!chunked_ || decoder_.finished()); }
  // Returns true if the rest of the body may fit in `limit` bytes. The size of a chunked body is unknown, so it may.
  bool worth_draining(std::size_t limit) const;
  // Discards up to about `limit` bytes, for at most Limits::header_timeout in total. Returns true if the body ended.
  io::Task<bool> drain(std::size_t limit);
  // Discards the bytes that have arrived, without waiting. Returns false if the body has failed, or if it is longer
  // than `limit` bytes together with the part that was read before.
  bool discard_arrived(std::size_t limit);

 private:
  // Reads what is available without waiting into `out`, starting at `got`, and advances `got`.
  Result<Step> try_read(Bytes out, std::size_t& got);
  Result<Step> try_framing();
  Step take_data(Bytes out);
  Tick next_deadline();
  Error wait_error(Wake wake) const;

  Channel& channel_;
  const char* what_;
  io::Phase phase_;
  bool chunked_;
  bool until_close_;
  bool expects_continue_;
  bool broken_ = false;
  std::uint64_t left_;
  std::size_t min_progress_;
  std::uint64_t received_ = 0;
  std::uint64_t progress_ = 0;  // Bytes received since the timeout was last restarted.
  Tick waited_ = 0;             // Ticks spent waiting since the timeout was last restarted.
  Tick last_ = no_deadline;     // The overall deadline, set by drain().
  ChunkDecoder decoder_;
  std::size_t framed_ = 0;  // Framing bytes parsed since the last yield.
};

}  // namespace hansa::http
