// Memory that the kernel or a disk copies to and from. Not filled: what is never written takes no memory.
#pragma once

#include <cstddef>
#include <memory>
#include <new>

namespace hansa {

// malloc puts large blocks 16 bytes behind a multiple of it, and copies to there take up to six times as long on some
// processors (docs/internals/one-node.md).
inline constexpr std::size_t copy_alignment = 64;
// What direct I/O asks of addresses, offsets and lengths: a disk's largest usual block.
inline constexpr std::size_t direct_alignment = 4096;

template <std::size_t alignment>
struct FreeMemory {
  void operator()(std::byte* memory) const { ::operator delete[](memory, std::align_val_t{alignment}); }
};

template <std::size_t alignment>
using AlignedMemory = std::unique_ptr<std::byte[], FreeMemory<alignment>>;
using Memory = AlignedMemory<copy_alignment>;

template <std::size_t alignment = copy_alignment>
AlignedMemory<alignment> make_memory(std::size_t bytes) {
  return AlignedMemory<alignment>(static_cast<std::byte*>(::operator new[](bytes, std::align_val_t{alignment})));
}

}  // namespace hansa
