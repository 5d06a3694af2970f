#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Undoes a bad migration and a removal of examples/shop, on local volumes. test_data_undo.py is the short version."""

from shop_hosts import images
from shop_undo import Shop, shop_file, undo_migration, undo_removal
from testbed import Namespaces, Testbed, isolate


def main() -> None:
    layout = images()
    with Testbed(isolate("shop_data") / "c", agents=2, hosts=Namespaces) as bed:
        shop = Shop(bed, shop_file(replicated=False), layout)
        shop.run("up")
        undo_migration(shop)
        undo_removal(shop)
        shop.run("down")
    print("passed")


if __name__ == "__main__":
    main()
