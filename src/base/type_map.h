// TypeMap stores at most one value of each type, so that a lower layer can carry values whose types it does not know.
//
// Thread safety: like std::map.
#pragma once

#include <any>
#include <map>
#include <typeindex>
#include <utility>

namespace hansa {

class TypeMap {
 public:
  template <class T>
  void set(T value) {
    values_[typeid(T)] = std::move(value);
  }
  // Returns a value-initialised T if none was set. The reference is valid until the next set().
  template <class T>
  const T& get() const {
    static const T absent{};
    const auto found = values_.find(typeid(T));
    return found == values_.end() ? absent : *std::any_cast<T>(&found->second);
  }

 private:
  std::map<std::type_index, std::any> values_;
};

}  // namespace hansa
