interface Node<Value> {
  /** The text between the parent and this node. */
  label: string;
  value: Value | undefined;
  /** The children by the first character of their labels. */
  children: Map<number, Node<Value>> | undefined;
}

/** A radix tree. Finding all prefixes of a key reads the key once, whatever the number and lengths of the prefixes. */
export class PrefixTree<Value> {
  size = 0;
  readonly #root: Node<Value> = { label: '', value: undefined, children: undefined };

  /** The values of all prefixes of a key, shortest first. */
  matching(key: string): Value[] {
    const values: Value[] = [];
    let at = 0;
    for (let node: Node<Value> | undefined = this.#root; node !== undefined; node = childAt(node, key, at)) {
      at += node.label.length;
      if (node.value !== undefined) values.push(node.value);
    }
    return values;
  }

  get(prefix: string): Value | undefined {
    const { node, rest } = this.#descend(prefix);
    return rest === '' ? node.value : undefined;
  }

  set(prefix: string, value: Value): void {
    const { node, rest } = this.#descend(prefix);
    if (rest === '') {
      if (node.value === undefined) this.size++;
      node.value = value;
      return;
    }
    const added: Node<Value> = { label: rest, value: undefined, children: undefined };
    const sibling = node.children?.get(rest.charCodeAt(0));
    if (sibling !== undefined) {
      let shared = 1;
      while (rest[shared] === sibling.label[shared]) shared++;
      added.label = rest.slice(0, shared);
      sibling.label = sibling.label.slice(shared);
      attach(added, sibling);
    }
    attach(node, added);
    this.set(prefix, value);
  }

  delete(prefix: string): void {
    const { node, parent, rest } = this.#descend(prefix);
    if (rest !== '' || node.value === undefined) return;
    this.size--;
    node.value = undefined;
    if ((node.children?.size ?? 0) > 0) return this.#mergeWithOnlyChild(node);
    parent.children?.delete(node.label.charCodeAt(0));
    this.#mergeWithOnlyChild(parent);
  }

  #mergeWithOnlyChild(node: Node<Value>): void {
    if (node === this.#root || node.value !== undefined || node.children?.size !== 1) return;
    for (const child of node.children.values()) Object.assign(node, child, { label: node.label + child.label });
  }

  /** Finds the deepest node whose path begins `text`, and the text behind that path. */
  #descend(text: string): { readonly node: Node<Value>; readonly parent: Node<Value>; readonly rest: string } {
    let [node, parent, at] = [this.#root, this.#root, 0];
    for (let child = childAt(node, text, at); child !== undefined; child = childAt(node, text, at)) {
      parent = node;
      node = child;
      at += child.label.length;
    }
    return { node, parent, rest: text.slice(at) };
  }
}

function childAt<Value>({ children }: Node<Value>, text: string, at: number): Node<Value> | undefined {
  const child = at < text.length ? children?.get(text.charCodeAt(at)) : undefined;
  return child !== undefined && (child.label.length === 1 || text.startsWith(child.label, at)) ? child : undefined;
}

function attach<Value>(parent: Node<Value>, child: Node<Value>): void {
  (parent.children ??= new Map()).set(child.label.charCodeAt(0), child);
}
