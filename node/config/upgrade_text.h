/* Words for the refusal of a feature whose level --feature-level-max can hold back. */
#ifndef TORC_NODE_CONFIG_UPGRADE_TEXT_H
#define TORC_NODE_CONFIG_UPGRADE_TEXT_H

/* It names both causes, because the option may be set at another node. */
#define ONCE_UPGRADED "once all nodes of the cluster run this release, without --feature-level-max"

#endif
