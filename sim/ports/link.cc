#include "sim/ports/link.h"

#include <algorithm>

#include "base/assert.h"

namespace hansa::sim {
namespace {

constexpr std::uint64_t microseconds_per_second = 1'000'000;

io::Duration time_to_send(std::uint64_t bytes, std::uint64_t rate) {
  return std::chrono::microseconds(bytes * microseconds_per_second / rate);
}

std::uint64_t bytes_sent_in(io::Duration time, std::uint64_t rate) {
  const auto microseconds = std::chrono::duration_cast<std::chrono::microseconds>(time).count();
  return microseconds <= 0 ? 0 : static_cast<std::uint64_t>(microseconds) * rate / microseconds_per_second;
}

}  // namespace

void SimLink::start_downloads(std::uint64_t count, io::Duration duration) {
  HANSA_ASSERT(options_.rate != 0, "downloads cannot fill a link without a rate");
  accepted_ -= download_bytes_left();
  downloads_ = {.count = count, .rate = options_.rate, .until = world_.now() + duration};
  accepted_ += download_bytes_left();
}

std::uint64_t SimLink::download_bytes_left() const {
  return bytes_sent_in(downloads_.until - world_.now(), downloads_.rate);
}

io::Duration SimLink::send_message() {
  const io::Duration behind_bodies = std::max(bodies_sent_at_ - world_.now(), io::Duration::zero());
  if (running_downloads() == 0 && behind_bodies <= options_.queue) return behind_bodies;
  // TCP's senders slow down after a loss and then speed up again, so the queue is between half full and full.
  const auto queue = static_cast<std::uint64_t>(options_.queue.count());
  io::Duration delay(random_.between(queue / 2, queue));
  for (int losses = 0; losses < max_losses_in_a_row && random_.below(1000) < options_.loss_per_mille; ++losses) {
    delay += retransmission_timeout * (1 << losses);
  }
  return delay;
}

// A body gets the same share of the link as each download. TCP repeats most lost packets without a pause, because the
// later ones reveal the loss. Only the last packet needs a timeout, like a message.
io::Duration SimLink::send_body(std::uint64_t bytes) {
  accepted_ += bytes;
  if (options_.rate == 0 || bytes == 0) return {};
  const io::Duration now = world_.now();
  const io::Duration alone = time_to_send(bytes, options_.rate);
  const io::Duration share = alone * static_cast<std::int64_t>(running_downloads() + 1);
  const io::Duration last_packet = send_message();
  bodies_sent_at_ = std::max(bodies_sent_at_, now) + alone;
  return std::max(bodies_sent_at_ - now, share + last_packet);
}

io::Backlog SimLink::backlog() const {
  const std::uint64_t downloads = running_downloads();
  const std::uint64_t to_clients = download_bytes_left();
  const std::uint64_t to_peers = bytes_sent_in(bodies_sent_at_ - world_.now(), options_.rate);
  return {.running = downloads,
          .bytes_to_go = to_clients + to_peers,
          .load = std::min(to_clients, downloads * io::max_load_per_response) + to_peers,
          .held_by_network = downloads};
}

}  // namespace hansa::sim
