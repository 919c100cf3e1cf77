// Aligned buffers for I/O. They are not initialized, so pages that are never written use no physical memory.
#pragma once

#include <cstddef>
#include <memory>
#include <new>

namespace hansa {

// Cache-line alignment. malloc returns large blocks 16 bytes past such a boundary, and copies to those addresses take
// up to six times as long on some processors (docs/design/performance.md).
inline constexpr std::size_t copy_alignment = 64;
// The alignment that direct I/O requires of addresses, offsets and lengths. It is the largest common disk block size.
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
