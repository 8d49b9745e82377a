flavor: imported
