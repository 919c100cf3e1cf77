#include "extensions/search/encoding.h"

#include <concepts>
#include <tuple>
#include <type_traits>
#include <utility>

namespace hansa::search {
namespace {

template <class T, class Struct>
concept Is = std::same_as<std::remove_const_t<T>, Struct>;
template <class T>
concept Number = std::integral<T> || std::is_enum_v<T>;

// The stored members of each struct, in their stored order.
auto members(Is<Platform> auto& v) {
  return std::tie(v.os, v.arch);
}
auto members(Is<BlobSize> auto& v) {
  return std::tie(v.digest, v.size);
}
auto members(Is<Child> auto& v) {
  return std::tie(v.digest, v.platform);
}
auto members(Is<Layer> auto& v) {
  return std::tie(v.digest, v.size, v.media_type, v.title);
}
auto members(Is<BuildStep> auto& v) {
  return std::tie(v.created, v.created_by, v.author, v.comment, v.empty_layer);
}
auto members(Is<Description> auto& v) {
  return std::tie(v.title, v.description, v.licenses, v.labels, v.source, v.documentation, v.vendor, v.authors);
}
auto members(Is<Outline> auto& v) {
  return std::tie(v.is_index, v.kind, v.size, v.subject, v.signs_subject, v.platform, v.vendor, v.built, v.annotated,
                  v.blobs, v.children);
}
auto members(Is<Summary> auto& v) {
  return std::tie(v.artifact_type, v.config, v.config_state, v.description, v.author, v.layers);
}
auto members(Is<Extras> auto& v) {
  return std::tie(v.annotations, v.labels, v.history, v.configuration);
}
auto members(Is<LeafEntry> auto& v) {
  return std::tie(v.id, v.platform);
}
auto members(Is<Trait> auto& v) {
  return std::tie(v.vendor, v.platform);
}
auto members(Is<PlatformEntry> auto& v) {
  return std::tie(v.platform, v.configured);
}
auto members(Is<TagEntry> auto& v) {
  return std::tie(v.name, v.id.manifest, v.id.number, v.updated, v.tagged, v.pulled, v.built, v.size, v.downloads,
                  v.danger, v.kind, v.is_signed);
}
auto members(Is<RepositoryEntry> auto& v) {
  return std::tie(v.truncated, v.tags, v.images, v.manifests, v.platforms, v.updated, v.tagged, v.pulled, v.size,
                  v.downloads, v.newest, v.vendors, v.sums.attachments, v.sums.truncated_images, v.sums.upper_size,
                  v.sums.lower_size);
}

// Numbers are in LEB128. Texts and lists start with their length.
struct Encoder {
  std::string bytes;

  template <class T>
  void put(const T& value) {
    if constexpr (Number<T>) {
      auto rest = static_cast<std::uint64_t>(value);
      for (; rest >= 0x80; rest >>= 7) bytes.push_back(static_cast<char>(rest | 0x80));
      bytes.push_back(static_cast<char>(rest));
    } else {
      std::apply([this](const auto&... member) { (this->put(member), ...); }, members(value));
    }
  }
  template <class T>
  void put(const std::vector<T>& items) {
    put(items.size());
    for (const T& item : items) put(item);
  }
  void put(const std::string& text) {
    put(text.size());
    bytes += text;
  }
  void put(const Timestamp& time) { put(time ? time->time_since_epoch().count() : unknown_time); }
  void put(const TextMap& map) {
    put(map.size());
    for (const auto& [key, value] : map) {
      put(key);
      put(value);
    }
  }
};

struct Decoder {
  std::string_view rest;
  bool failed = false;

  std::uint64_t number() {
    std::uint64_t value = 0;
    for (int shift = 0; shift < 64 && !rest.empty(); shift += 7) {
      const auto byte = static_cast<unsigned char>(rest.front());
      rest.remove_prefix(1);
      value |= std::uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80) return value;
    }
    failed = true;
    return 0;
  }
  // Each item takes at least one byte, so a wrong length cannot cause a huge allocation.
  std::size_t length() {
    const std::uint64_t value = number();
    failed = failed || value > rest.size();
    return failed ? 0 : value;
  }

  template <class T>
  void get(T& value) {
    if constexpr (Number<T>) {
      value = static_cast<T>(number());
    } else {
      std::apply([this](auto&... member) { (this->get(member), ...); }, members(value));
    }
  }
  template <class T>
  void get(std::vector<T>& items) {
    items.resize(length());
    for (T& item : items) get(item);
  }
  void get(std::string& text) {
    const std::size_t size = length();
    text = rest.substr(0, size);
    rest.remove_prefix(size);
  }
  void get(Timestamp& time) { time = to_timestamp(static_cast<Instant>(number())); }
  void get(TextMap& map) {
    for (std::size_t left = length(); left > 0; --left) {
      std::string key;
      get(key);
      get(map[std::move(key)]);
    }
  }
};

template <class T>
std::string encode_part(const T& part) {
  Encoder encoder;
  encoder.put(part);
  return std::move(encoder.bytes);
}

template <class T>
Result<void> decode_part(std::string_view bytes, T& part) {
  Decoder decoder{.rest = bytes};
  decoder.get(part);
  if (decoder.failed || !decoder.rest.empty()) {
    return make_error(ErrorCode::corrupt, "a row of the search index is malformed");
  }
  return {};
}

}  // namespace

std::string encode(const Outline& outline) {
  return encode_part(outline);
}
std::string encode(const Summary& summary) {
  return encode_part(summary);
}
std::string encode(const Extras& extras) {
  return encode_part(extras);
}
std::string encode(const RepositoryEntry& entry) {
  return encode_part(entry);
}
std::string encode(const Trait& trait) {
  return encode_part(trait);
}
std::string encode(const std::vector<LeafEntry>& leaves) {
  return encode_part(leaves);
}
std::string encode(const std::vector<std::uint64_t>& numbers) {
  return encode_part(numbers);
}

Result<void> decode(std::string_view bytes, Outline& outline) {
  return decode_part(bytes, outline);
}
Result<void> decode(std::string_view bytes, Summary& summary) {
  return decode_part(bytes, summary);
}
Result<void> decode(std::string_view bytes, Extras& extras) {
  return decode_part(bytes, extras);
}
Result<void> decode(std::string_view bytes, RepositoryEntry& entry) {
  return decode_part(bytes, entry);
}
Result<void> decode(std::string_view bytes, Trait& trait) {
  return decode_part(bytes, trait);
}
Result<void> decode(std::string_view bytes, std::vector<LeafEntry>& leaves) {
  return decode_part(bytes, leaves);
}
Result<void> decode(std::string_view bytes, std::vector<std::uint64_t>& numbers) {
  return decode_part(bytes, numbers);
}

}  // namespace hansa::search
