#include "cluster/remote/copy_source.h"

#include <algorithm>

#include "base/io/scope.h"

namespace hansa::cluster {

io::Task<Result<std::size_t>> CopySource::read(Bytes out) {
  if (offset_ >= size_) co_return std::size_t{0};
  if (single_ != nullptr && !needs_stripes_()) {
    HANSA_CO_TRY(const std::size_t count, co_await single_->read(offset_, out));
    offset_ += count;
    co_return count;
  }
  single_.reset();
  if (unread_.empty()) HANSA_CO_RETURN_IF_ERROR(co_await read_stripes());
  const std::size_t count = std::min(out.size(), unread_.size());
  std::ranges::copy(unread_.first(count), out.begin());
  unread_ = unread_.subspan(count);
  offset_ += count;
  co_return count;
}

io::Task<Result<void>> CopySource::read_stripes() {
  stripes_.resize(std::min<std::uint64_t>(concurrent_stripes * stripe_size, size_ - offset_));
  Result<void> outcome;
  const io::TaskContext& context = co_await io::current_context();
  const io::InPhase phase(context, io::Phase::peer);
  io::TaskScope reads(context);
  for (std::size_t at = 0; at < stripes_.size(); at += stripe_size) {
    const Bytes stripe = Bytes(stripes_).subspan(at, std::min(stripe_size, stripes_.size() - at));
    reads.spawn("read a stripe of a blob", read_stripe(offset_ + at, stripe, outcome));
  }
  co_await reads.join();
  if (outcome) unread_ = stripes_;
  co_return outcome;
}

io::Task<void> CopySource::read_stripe(std::uint64_t offset, Bytes out, Result<void>& outcome) {
  const ReplicaReader::Request request{.digest = digest_, .offset = offset, .length = out.size()};
  const auto reader = co_await ReplicaReader::open(context_, request);
  if (!reader) {
    outcome = reader.error();
  } else if (const auto count = co_await (*reader)->read(offset, out); !count) {
    outcome = count.error();
  }
}

}  // namespace hansa::cluster
