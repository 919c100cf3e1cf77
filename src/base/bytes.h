// Byte spans, size units, aligned buffers and small text helpers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <span>
#include <string>
#include <string_view>

namespace hansa {

using Bytes = std::span<std::byte>;
using ConstBytes = std::span<const std::byte>;

inline ConstBytes as_bytes(std::string_view text) {
  return {reinterpret_cast<const std::byte*>(text.data()), text.size()};
}
inline std::string_view as_text(ConstBytes bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

inline constexpr std::uint64_t KiB = 1024;
inline constexpr std::uint64_t MiB = 1024 * KiB;
inline constexpr std::uint64_t GiB = 1024 * MiB;

// Returns `bytes` as lower-case hexadecimal.
std::string hex_encode(ConstBytes bytes);

// Returns true if `text` is valid UTF-8 (RFC 3629). The JSON library throws on invalid UTF-8.
bool is_utf8(std::string_view text);

// Aligned buffers for I/O. They are not initialized, so pages that are never written use no physical memory.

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
