// Aligned buffers for I/O. They are not initialized, so pages that are never written use no physical memory.
#pragma once

#include <cstddef>
#include <memory>
#include <new>

namespace hansa {

// Cache-line alignment. malloc returns large blocks 16 bytes past such a boundary, and copies to those addresses take
// up to six times as long on some processors (docs/design/performance.md).
inline constexpr std::size_t copy_alignment = 64;

struct FreeMemory {
  void operator()(std::byte* memory) const { ::operator delete[](memory, std::align_val_t{copy_alignment}); }
};

using Memory = std::unique_ptr<std::byte[], FreeMemory>;

inline Memory make_memory(std::size_t bytes) {
  return Memory(static_cast<std::byte*>(::operator new[](bytes, std::align_val_t{copy_alignment})));
}

}  // namespace hansa
