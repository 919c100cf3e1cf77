// IncomingBody: the bytes of one message's body, from the socket into the reader's buffer. What the head's read took
// too much is handed out first. See Request::body for its errors. Thread rule: the loop's thread only.
#pragma once

#include "http/transport/channel.h"
#include "http/protocol/chunked.h"

namespace hansa::http {

// How the head says that the body is framed.
struct BodyFraming {
  const char* what = "the body";  // in errors
  std::uint64_t length = 0;       // unless chunked or until_close
  bool chunked = false;
  bool until_close = false;        // it ends with the connection
  bool expects_continue = false;   // the first read sends "100 Continue"
  std::size_t least_progress = 0;  // Limits::least_progress; 0: every wait has the whole time-out
};

class IncomingBody final : public io::ByteSource {
 public:
  // `channel` outlives it.
  IncomingBody(Channel& channel, BodyFraming framing);

  io::Task<Result<std::size_t>> read(Bytes out) override;

  // Everything was read, so the next message follows.
  bool finished() const { return !broken_ && left_ == 0 && (!chunked_ || decoder_.finished()); }
  // Could the rest be thrown away within `limit` bytes? For chunked bodies: perhaps.
  bool worth_draining(std::size_t limit) const;
  // Reads and throws away at most `limit` bytes within the header time-out, however steadily they come; true: finished.
  io::Task<bool> drain(std::size_t limit);

 private:
  // What can be had without waiting, into `out` from `got` on. `moved`: go on; `end`: the body's end.
  Result<Step> try_read(Bytes out, std::size_t& got);
  Result<Step> try_framing();
  Step take_data(Bytes out);
  Tick next_deadline();
  Error wait_error(Wake wake) const;

  Channel& channel_;
  const char* what_;
  bool chunked_;
  bool until_close_;
  bool expects_continue_;
  bool broken_ = false;
  std::uint64_t left_;
  std::size_t least_progress_;
  std::uint64_t progress_ = 0;  // bytes since the sender got its time anew
  Tick waited_ = 0;             // for it since then
  Tick last_ = no_deadline;     // of all waits together
  ChunkDecoder decoder_;
  std::size_t framed_ = 0;  // bytes of framing since others had their turn
};

}  // namespace hansa::http
