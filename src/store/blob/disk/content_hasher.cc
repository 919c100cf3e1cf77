#include "store/blob/disk/content_hasher.h"

#include <algorithm>
#include <utility>

#include "base/io/wait.h"

namespace hansa::blob::disk {
namespace {

// Hashing fewer bytes takes less time than handing them to another thread.
constexpr std::size_t min_pooled_hash = 16 * KiB;

}  // namespace

void ContentHasher::update_now(ConstBytes data) {
  size_ += data.size();
  // Both functions see each chunk while it is in the processor's cache.
  while (!data.empty()) {
    const ConstBytes chunk = data.first(std::min(data.size(), chunk_size));
    hasher_.update(chunk);
    summer_.update(chunk);
    data = data.subspan(chunk.size());
  }
}

io::Task<void> ContentHasher::update(ConstBytes data) {
  if (data.size() < min_pooled_hash) co_return update_now(data);
  auto work = [this, data] { update_now(data); };
  co_await io::blocking(io::Pool::disk, std::move(work));
}

Result<void> ContentHasher::check(const oci::Digest& expected) const {
  const oci::Digest actual = digest();
  if (actual == expected) return {};
  return make_error(ErrorCode::invalid, Subject::digest,
                    "the bytes have the digest " + actual.text() + ", not " + expected.text());
}

}  // namespace hansa::blob::disk
