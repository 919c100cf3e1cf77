// The account of space of the registry or of a namespace.

export type SpacePart = 'tagged' | 'untagged' | 'kept' | 'mirrored' | 'unattached' | 'uploads' | 'waiting';

export interface LimitUse {
  used: number;
  /** 0 if there is none. */
  limit: number;
}

export interface Space {
  total: number;
  bytes: Record<SpacePart, number>;
  /** What frees each part that is not empty. Commands are in backticks. */
  remedies: Partial<Record<SpacePart, string>>;
  limits: Partial<Record<'quota' | 'uploads' | 'waiting' | 'history' | 'changes', LimitUse>>;
  /** False if it has only the open uploads of the node that answered. */
  allUploads: boolean;
  metadata?: LimitUse;
}
